#!/bin/busybox sh
# The first process of a guest of arm64.sh. The kernel's command line sets $name and $address.
set -eu
export PATH=/usr/bin HOME=/root

# A sandbox cannot pivot away from the initial file system, so the guest moves to a tmpfs.
if [ -d /modules ]; then
	for module in /modules/*; do /bin/busybox insmod "$module"; done
	/bin/busybox mkdir /new
	/bin/busybox mount -t tmpfs -o mode=755 none /new
	/bin/busybox cp -a /bin /usr /init /new
	exec /new/usr/bin/busybox switch_root /new /init
fi

/bin/busybox --install -s /usr/bin
mkdir -p /proc /sys /dev /etc /root /run
mkdir -m 1777 /tmp
mount -t proc none /proc
mount -t sysfs none /sys
mount -t devtmpfs none /dev
mount -t cgroup2 none /sys/fs/cgroup
echo 'root:x:0:0::/root:/bin/sh' >/etc/passwd
hostname "$name"
ip link set lo up
ip address add "$address/24" dev eth0
ip link set eth0 up
cd

# Each connection brings one command. The last line of the answer is its exit status.
exec nc -ll -p 23 -e sh -c 'read -r command; sh -c "$command" </dev/null 2>&1; echo $?'
