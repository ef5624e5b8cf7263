package daemon

import (
	"fmt"
	"net"
	"os"
	"strings"
)

// This file sends a service's status to the service manager, as sd_notify(3) does. It only sends the datagrams: the
// caller decides what each state means. It never waits for an answer, and does nothing without a service manager.

// SystemdVariable names the manager's socket in the environment of a service.
const SystemdVariable = "NOTIFY_SOCKET"

// Systemd sends notifications to the service manager. The methods of a nil Manager do nothing.
type Systemd struct{ socket string }

// TakeSystemd returns the service manager that started this process, or nil. It unsets the manager's environment variable, so
// that child processes cannot send notifications for the service.
func TakeSystemd() *Systemd {
	socket := os.Getenv(SystemdVariable)
	if socket == "" {
		return nil
	}
	_ = os.Unsetenv(SystemdVariable) // fails only for malformed names
	return &Systemd{socket}
}

// Ready says that the service has started, with a sentence that systemctl status shows.
func (m *Systemd) Ready(sentence string) error { return m.notify("READY=1", status(sentence)) }

// Starting reports the service's current start-up step, and asks the manager to wait another minute.
func (m *Systemd) Starting(sentence string) error {
	return m.notify("EXTEND_TIMEOUT_USEC=60000000", status(sentence))
}

// Status sets the status text that systemctl status shows.
func (m *Systemd) Status(sentence string) error { return m.notify(status(sentence)) }

// Stopping says that the service is ending.
func (m *Systemd) Stopping() error { return m.notify("STOPPING=1") }

func status(sentence string) string { return "STATUS=" + strings.ReplaceAll(sentence, "\n", " ") }

func (m *Systemd) notify(lines ...string) error {
	if m == nil {
		return nil
	}
	c, err := net.Dial("unixgram", m.socket) // a name with @ is in Linux' abstract namespace
	if err == nil {
		_, err = c.Write([]byte(strings.Join(lines, "\n")))
		_ = c.Close() // a datagram is sent at once
	}
	if err != nil {
		return fmt.Errorf("notifying the service manager: %w", err)
	}
	return nil
}
