package keys

import (
	"fmt"
	"os"
	"runtime"
	"strings"

	"github.com/kballard/go-shellquote"

	"gavel/api/client"
	"gavel/internal/logins"
	"gavel/raftfsm"
	"gavel/raftfsm/escrow"
	"gavel/verify/keys"
)

// This file tells the owner of a replaced key why and how to keep it. It changes no file, and none of its advice
// destroys a key, because older backups need the old keys.

// oldKeyAdvice says why a replaced key must be kept.
func oldKeyAdvice(role string, oldID [32]byte) string {
	why := "a farm that is restored from an older backup knows only that key"
	switch role {
	case escrow.Admin.String():
		why = "only that key restores the backups that were made before now"
	case raftfsm.RoleCluster:
		why = "the coordinators need it until the log has everything that it signed, and so does a farm that is restored from an older backup"
	}
	return fmt.Sprintf("keep the old key %s: %s", keys.Fingerprint(oldID), why)
}

// oldKeyFile returns the file of the connection's key if that is the replaced key, and otherwise "".
func oldKeyFile(f *client.Farm, oldID [32]byte) string {
	if key, ok := f.Signer().(*logins.Key); ok && key.ID == oldID {
		return key.File
	}
	return ""
}

// keySwitchAdvice says how to make commands use the new key without destroying the old one. The printed command does no
// harm if it runs twice, and each key is saved under a name of its own.
func keySwitchAdvice(oldID [32]byte, oldFile, newFile string) string {
	suffix := fmt.Sprintf("-old-%.4x", oldID)
	switch {
	case strings.HasSuffix(oldFile, suffix): // as after a restore, which needs the saved key
		return fmt.Sprintf("leave %s as it is, and use --key %s from now on", oldFile, shellquote.Join(newFile))
	case !isRegular(newFile):
		return "name the new key wherever the old one is named"
	case !isRegular(oldFile) || runtime.GOOS == "windows":
		return fmt.Sprintf("wherever commands look for the key, first save the old key under another name, and then put %s there", newFile)
	}
	command := shellquote.Join("mv", "-n", oldFile, oldFile+suffix) + " && " + shellquote.Join("cp", newFile, oldFile)
	if isRegular(newFile + keys.PublicSuffix) {
		command += " && " + shellquote.Join("cp", newFile+keys.PublicSuffix, oldFile+keys.PublicSuffix)
	}
	return "to save the old key, and put the new one where commands look for it: `" + command + "`" // a terminal wraps no text in backquotes
}

func isRegular(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}
