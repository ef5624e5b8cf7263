// Package supervisor has both ends of the tie between gavel up and its nodes. A Supervisor starts coordinators and
// workers as child processes, restarts them and stops them. RunNode runs a node inside such a process, or under systemd
// or a shell. A node never outlives the gavel up that started it.
package supervisor
