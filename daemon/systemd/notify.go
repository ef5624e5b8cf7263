// Package systemd sends a service's status to the service manager, as sd_notify(3) does. It only sends the datagrams:
// the caller decides what each state means. It never waits for an answer, and does nothing without a service manager.
package systemd

import (
	"fmt"
	"net"
	"os"
	"strings"
)

// Variable names the manager's socket in the environment of a service.
const Variable = "NOTIFY_SOCKET"

// Manager sends notifications to the service manager. The methods of a nil Manager do nothing.
type Manager struct{ socket string }

// Take returns the service manager that started this process, or nil. It unsets the manager's environment variable, so
// that child processes cannot send notifications for the service.
func Take() *Manager {
	socket := os.Getenv(Variable)
	if socket == "" {
		return nil
	}
	_ = os.Unsetenv(Variable) // fails only for malformed names
	return &Manager{socket}
}

// Ready says that the service has started, with a sentence that systemctl status shows.
func (m *Manager) Ready(sentence string) error { return m.notify("READY=1", status(sentence)) }

// Starting reports the service's current start-up step, and asks the manager to wait another minute.
func (m *Manager) Starting(sentence string) error {
	return m.notify("EXTEND_TIMEOUT_USEC=60000000", status(sentence))
}

// Status sets the status text that systemctl status shows.
func (m *Manager) Status(sentence string) error { return m.notify(status(sentence)) }

// Stopping says that the service is ending.
func (m *Manager) Stopping() error { return m.notify("STOPPING=1") }

func status(sentence string) string { return "STATUS=" + strings.ReplaceAll(sentence, "\n", " ") }

func (m *Manager) notify(lines ...string) error {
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
