# A Kubernetes cluster of four nodes, for the script that reads this file. That script runs in namespaces and cgroups of
# its own, so nothing reaches another network, no setting of the machine changes, and no process outlives it.
#
# All nodes share one network namespace, with a bridge for the pods. The namespace laptop reaches only $outside, where the
# API server and the node ports answer. Volumes are directories that every node sees, like a network's disks.
set -Eeuo pipefail
shopt -s inherit_errexit

hierarchies=$(awk '$3 ~ /^cgroup2?$/ && $2 ~ "^/sys/fs/cgroup/" { print $2 }' /proc/mounts)
gateway=10.77.0.1
outside=192.0.2.1

say() { printf '%4d s  %s\n' $SECONDS "$*"; }
fail() {
	echo "FAIL: $*" >&2
	exit 1
}

# enter_cgroups NAME: moves this shell into a new child of each of its cgroups, and prints their directories.
enter_cgroups() {
	local top options controller own
	for top in $hierarchies; do
		options=$(awk -v top="$top" '$2 == top { print $4 }' /proc/mounts)
		while IFS=: read -r _ controller own; do
			[[ $controller && ,$options, == *,$controller,* || -z $controller && -e $top/cgroup.controllers ]] || continue
			own=$top${own%/}
			mkdir "$own/$1"
			[[ $controller != cpuset ]] || for file in cpuset.cpus cpuset.mems; do cat "$own/$file" >"$own/$1/$file"; done
			echo $BASHPID >"$own/$1/cgroup.procs"
			echo "$own/$1"
		done </proc/self/cgroup
	done
}

# hide_other_cgroups: after unshare --cgroup, mounts the hierarchies again, so that only the own subtree is seen.
hide_other_cgroups() {
	local mounts top type options
	mounts=$(awk '$3 ~ /^cgroup2?$/ { print $2, $3, $4 }' /proc/mounts)
	umount -R /sys/fs/cgroup
	mount -t tmpfs none /sys/fs/cgroup
	while read -r top type options; do
		mkdir "$top"
		[[ $type == cgroup ]] || options=rw
		[[ $options != *name=* ]] || options=none,$options
		mount -t "$type" -o "$options" none "$top"
	done <<<"$mounts"
}

# clean_up: runs outside of the namespaces, when their processes have ended.
clean_up() {
	local tries=50
	while [[ -s $WORK/cgroups ]] && ((tries--)); do
		xargs -I {} find {} -depth -type d -delete <"$WORK/cgroups" 2>/dev/null && break
		sleep 0.2 # the kernel still ends processes
	done
	[[ -z ${KEEP:-} ]] || cp -a "$WORK/logs" "$KEEP"
	rm -rf "$WORK"
}

# debian_programs: prints a directory with unpacked packages, which start no service that way.
debian_programs() {
	local dir=$TOOLS/kubernetes-debian
	if [[ ! -d $dir ]]; then
		(cd "$WORK" && apt-get download -q containernetworking-plugins dnsmasq-base >&2)
		for package in "$WORK"/*.deb; do dpkg -x "$package" "$WORK/debian"; done
		mv "$WORK/debian" "$dir"
	fi
	echo "$dir"
}

# pause_image FILE: writes the image that holds a pod's namespaces, in the form of docker save.
pause_image() {
	local dir=$WORK/pause
	mkdir "$dir"
	tar -c -C "$(dirname "$(command -v busybox)")" busybox >"$dir/layer.tar"
	jq -n --arg layer "sha256:$(sha256sum <"$dir/layer.tar" | cut -c1-64)" --arg architecture "$(go env GOARCH)" \
		'{$architecture, os: "linux", config: {Entrypoint: ["/busybox", "sleep", "86400"]}, rootfs: {type: "layers", diff_ids: [$layer]}}' >"$dir/config.json"
	echo '[{"Config": "config.json", "RepoTags": ["localhost/pause:1"], "Layers": ["layer.tar"]}]' >"$dir/manifest.json"
	tar -c -C "$dir" . >"$1"
}

# isolate ARGUMENT…: runs the script again in its namespaces, with the images in $WORK/images. It does not return.
isolate() {
	for tool in containerd ctr iptables openssl curl jq busybox ip; do
		command -v $tool >/dev/null || fail "$0 needs $tool"
	done
	[[ -d /sys/fs/cgroup/memory ]] || fail "$0 needs cgroups v1"
	DEBIAN=$(debian_programs)
	PATH=$("$(dirname "${BASH_SOURCE[0]}")/programs"):$DEBIAN/usr/sbin:$PATH
	pause_image "$WORK/images/pause.tar"
	(
		enter_cgroups "gavel-kubernetes-${WORK##*.}" >"$WORK/cgroups"
		exec env -i PATH="$PATH" WORK="$WORK" TOOLS="$TOOLS" DEBIAN="$DEBIAN" HOME="$WORK/home" TMPDIR="$WORK/tmp" KUBECONFIG="$WORK/kubeconfig" GOGC=300 \
			timeout --foreground -s KILL 60m unshare --net --mount --pid --uts --ipc --cgroup --fork --mount-proc --kill-child bash "$0" "$@"
	)
	exit
}

# start NAME COMMAND…: runs it in the background, with a log.
start() { "${@:2}" >>"$WORK/logs/$1" 2>&1 & }

# await WHAT COMMAND…: repeats the command until it succeeds, for at most the five minutes of helm --wait.
await() {
	local deadline=$((SECONDS + 300))
	until "${@:2}" >"$WORK/logs/await" 2>&1; do
		((SECONDS < deadline)) || fail "waited in vain until $1: $(tail -n 5 "$WORK/logs/await")"
		sleep 1
	done
}

# protect_machine: makes all but $WORK read-only. The kubelet wants certain settings of the kernel, and gets files that show them.
protect_machine() {
	local setting
	hide_other_cgroups
	mount --bind "$WORK" "$WORK"
	mount -o remount,bind,ro /
	mount -o remount,bind,ro /sys
	mount -t tmpfs none /run
	for setting in vm kernel fs; do mount --bind -o ro /proc/sys/$setting /proc/sys/$setting; done
	for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
		echo "${setting#*=}" >"/run/$(basename "${setting%=*}")"
		mount --bind "/run/$(basename "${setting%=*}")" "/proc/sys/${setting%=*}"
	done
	echo nameserver 127.0.0.1 >/run/resolv.conf
	mount --bind /run/resolv.conf /etc/resolv.conf
}

make_network() {
	ip link set lo up
	ip link add pods address 02:00:00:00:00:01 type bridge
	ip link set pods up promisc on
	echo 1 >/proc/sys/net/ipv4/ip_forward
	for address in $gateway 10.77.0.1{1..4}; do ip address add "$address/16" dev pods; done
	ip route add 10.96.0.0/24 dev pods
	ip netns add laptop
	ip link add out type veth peer name eth0 netns laptop
	ip address add $outside/24 dev out
	ip link set out up
	ip -n laptop address add 192.0.2.2/24 dev eth0
	ip -n laptop link set eth0 up
	ip -n laptop link set lo up
}

api() { curl -fsS --cacert "$WORK/crt" -H "Authorization: Bearer $token" "https://$outside:6443$1"; }

start_control_plane() {
	token=$(openssl rand -hex 16)
	openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key -out crt -subj /CN=cluster -addext "subjectAltName=IP:$outside,IP:10.96.0.1" 2>/dev/null
	openssl pkey -in key -pubout >pub
	echo "$token,admin,1,system:masters" >tokens
	kubectl config set-cluster test --server "https://$outside:6443" --certificate-authority crt >/dev/null
	kubectl config set-credentials admin --token "$token" >/dev/null
	kubectl config set-context test --cluster test --user admin >/dev/null
	kubectl config use-context test >/dev/null
	start etcd etcd --data-dir /run/etcd --unsafe-no-fsync --heartbeat-interval 1000 --election-timeout 5000
	start apiserver kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address $outside --tls-cert-file crt --tls-private-key-file key \
		--token-auth-file tokens --authorization-mode RBAC --allow-privileged --enable-priority-and-fairness=false --kubelet-preferred-address-types InternalIP \
		--service-account-key-file pub --service-account-signing-key-file key --service-account-issuer test --service-cluster-ip-range 10.96.0.0/24
	await "the API server answers" api /readyz
	start controllers kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0 --flex-volume-plugin-dir /run/flex --root-ca-file crt --node-monitor-grace-period 5m
	start scheduler kube-scheduler --kubeconfig kubeconfig --leader-elect=false --secure-port 0
	start proxy kube-proxy --kubeconfig kubeconfig --hostname-override node1 --cluster-cidr 10.77.0.0/16 --oom-score-adj 0 \
		--conntrack-max-per-core 0 --conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0
}

# publish_names: gives dnsmasq the names that a cluster's DNS has: those of Services, and of the ready pods of headless ones.
publish_names() {
	while sleep 1; do
		{ api /api/v1/services && api /apis/discovery.k8s.io/v1/endpointslices; } | jq -r '.items[] | .metadata as $m |
			(.spec.clusterIP | select(. and . != "None") | "\(.) \($m.name).\($m.namespace).svc.cluster.local"),
			(.endpoints[]? | select(.hostname and .conditions.ready) | "\(.addresses[0]) \(.hostname).\($m.labels["kubernetes.io/service-name"]).\($m.namespace).svc.cluster.local")' >hosts || continue
		cmp -s hosts dns/hosts || { cp hosts dns/.new && mv dns/.new dns/hosts && kill -HUP "$(<dnsmasq.pid)"; }
	done
}

# make_volumes: none is recycled, so there are enough for all claims of a test.
make_volumes() {
	local number
	{
		echo '{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: disks, annotations: {storageclass.kubernetes.io/is-default-class: "true"}},
  provisioner: kubernetes.io/no-provisioner, allowVolumeExpansion: true}'
		for number in {1..30}; do
			mkdir -p "volumes/$number"
			echo "---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: disk$number}, spec: {storageClassName: disks, capacity: {storage: 100Gi}, accessModes: [ReadWriteOnce],
  local: {path: $WORK/volumes/$number}, nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/os, operator: Exists}]}]}}}}"
		done
	} | sed '1i ---' | kubectl create --validate=false -f - >/dev/null
}

# own_boot_id: writes spec.json, with which the node's containers show a boot id of the node, because a farm counts
# workers with one id once. runc covers that file only through a hook. The hook mounts /proc once more, because a sandbox
# can mount /proc only while the container has one in which no file is covered.
own_boot_id() {
	cat /proc/sys/kernel/random/uuid >boot_id
	ctr oci spec | jq --arg id "$PWD/boot_id" 'del(.process.rlimits) | .hooks.createContainer = [{path: "/bin/sh", env: ["PATH=/usr/bin:/bin"], args: ["sh", "-ec",
		"mkdir dev/.proc; mount -n -t proc proc dev/.proc; mount -n --bind $0 proc/sys/kernel/random/boot_id", $id]}]' >spec.json
}

# run_node NUMBER: runs in the node's own namespaces.
run_node() {
	hide_other_cgroups
	hostname "node$1"
	mkdir -p "node$1"/{lib,log,cni}
	cd "node$1"
	mount --bind lib /var/lib
	mount --bind log /var/log
	mount -t tmpfs none /run
	mount --make-rshared /
	export TMPDIR=/run XDG_RUNTIME_DIR=/run
	jq -n --arg net "10.77.$1" --arg gw $gateway '{cniVersion: "0.4.0", name: "pods", plugins: [{type: "bridge", bridge: "pods",
		ipam: {type: "host-local", subnet: "10.77.0.0/16", rangeStart: "\($net).1", rangeEnd: "\($net).250", routes: [{dst: "10.96.0.0/24", $gw}]}}]}' >cni/pods.conflist
	cat >containerd.toml <<-END
		version = 2
		disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
		[plugins."io.containerd.grpc.v1.cri"]
		sandbox_image = "localhost/pause:1"
		restrict_oom_score_adj = true
		disable_apparmor = true
		cni = {bin_dir = "$DEBIAN/usr/lib/cni", conf_dir = "$PWD/cni"}
		[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
		runtime_type = "io.containerd.runc.v2"
		base_runtime_spec = "$PWD/spec.json"
	END
	own_boot_id
	start "containerd$1" containerd -c containerd.toml
	until [[ -S /run/containerd/containerd.sock ]]; do sleep 0.2; done
	for image in "$WORK"/images/*.tar; do ctr -n k8s.io images import "$image"; done
	cat >kubelet.yaml <<-END
		apiVersion: kubelet.config.k8s.io/v1beta1
		kind: KubeletConfiguration
		address: 10.77.0.1$1
		healthzPort: 0
		tlsCertFile: $WORK/crt
		tlsPrivateKeyFile: $WORK/key
		authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
		authorization: {mode: AlwaysAllow}
		clusterDNS: [$gateway]
		clusterDomain: cluster.local
		resolvConf: ""
		protectKernelDefaults: true
		oomScoreAdj: 0
		volumePluginDir: /run/flex
		imageGCHighThresholdPercent: 100
		evictionHard: {memory.available: 10Mi}
		featureGates: {KubeletInUserNamespace: true}
	END
	exec kubelet --config kubelet.yaml --kubeconfig "$WORK/node.kubeconfig" --node-ip "10.77.0.1$1" --housekeeping-interval 60s
}

start_node() {
	enter_cgroups "node$1" >/dev/null
	exec unshare --mount --uts --cgroup bash -c '. "$0"; run_node "$1"' "$(realpath "${BASH_SOURCE[0]}")" "$1"
}

nodes_ready() { [[ $(kubectl get nodes --no-headers | grep -cw Ready) == 4 ]]; }

start_cluster() {
	protect_machine
	make_network
	cd "$WORK"
	mkdir dns
	start dns dnsmasq --keep-in-foreground --conf-file=/dev/null --no-resolv --no-hosts --local=/#/ --addn-hosts="$WORK/dns/hosts" \
		--bind-interfaces --listen-address=$gateway --user=root --pid-file="$WORK/dnsmasq.pid"
	start_control_plane
	cp kubeconfig node.kubeconfig
	for number in 1 2 3 4; do start node$number start_node $number; done
	start names publish_names
	make_volumes
	await "four nodes are ready" nodes_ready
}
