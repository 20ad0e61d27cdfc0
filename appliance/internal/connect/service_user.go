package connect

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"

	"strongroom.internal/api/client"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/platform"
	"strongroom.internal/cluster/text"
)

// serviceUser is the user as whom the package runs a connector.
type serviceUser struct {
	name     string
	uid      uint32
	stateDir string // unless the user owns it, systemd hands it over at the start, with all that is in it
}

// PackagedConfig is the path at which the package's service reads its configuration.
func (k Connector) PackagedConfig() string { return "/etc/strongroom/" + k.Name + ".toml" }

// PackagedCredentials is the folder in which the package's service keeps its key.
func (k Connector) PackagedCredentials() string {
	if k.Name == pamName {
		return "/var/lib/strongroom-pam"
	}
	return "/var/lib/strongroom-connect/" + k.Name
}

// checkServiceAccess names the files that the package's service can't read, though root can. It is nil for any other configuration
// than that of the service.
func (k Connector) checkServiceAccess(path string) error {
	if absolute, _ := filepath.Abs(path); absolute != k.PackagedConfig() {
		return nil
	}
	found, err := user.Lookup("strongroom-" + k.Name)
	if err != nil {
		return nil // the package isn't installed
	}
	uid, err := strconv.ParseUint(found.Uid, 10, 32)
	if err != nil {
		return err
	}
	u := serviceUser{name: found.Username, uid: uint32(uid), stateDir: k.PackagedCredentials()}
	return u.checkConfig(k.PackagedConfig())
}

// inputKey matches the settings that name a file or a folder which a connector reads.
var inputKey = text.NewPattern(`_file$|_dir$|credentials$|^syslog_(authority|certificate|key)$`)

// checkConfig looks at a configuration, and at the files that it names. The path must be absolute.
func (u serviceUser) checkConfig(path string) error {
	problems := []error{u.checkReadable(path)}
	for _, setting := range config.ReadSettings(path) {
		if !inputKey.MatchString(setting.Key) || setting.Value == "" {
			continue
		}
		file := setting.Path()
		if strings.HasSuffix(setting.Key, "credentials") {
			file = filepath.Join(file, client.KeyFile)
		}
		if err := u.checkReadable(file); err != nil {
			problems = append(problems, fmt.Errorf("%s: %w", setting.Key, err))
		}
	}
	return errors.Join(problems...)
}

// checkReadable checks that the service user can read a file and enter each folder above it.
// It ignores a missing file, which the connector reports.
func (u serviceUser) checkReadable(path string) error {
	at := "/"
	for name := range strings.SplitSeq(filepath.Clean(path), "/") {
		at = filepath.Join(at, name)
		info, err := os.Stat(at)
		if err != nil || at == u.stateDir && platform.OwnerOf(info).UID != u.uid {
			return nil
		}
		switch {
		case u.mayOpen(info):
		case !info.IsDir():
			return fmt.Errorf("the service runs as %s, who can't read %s; run `chown %[1]s %[2]s`", u.name, at)
		case strings.HasPrefix(at, u.stateDir+"/"):
			return fmt.Errorf("the service runs as %s, who can't open the folder %s; run `chown -R %[1]s %[2]s`", u.name, at)
		default:
			return fmt.Errorf("the service runs as %s, who can't open the folder %s; give that user a copy in another folder", u.name, at)
		}
	}
	return nil
}

// mayOpen reports whether the service user might be able to read a file or enter a folder.
// It is false only if the mode rules that out: the unit may add any group, and an ACL shows in the group bits.
func (u serviceUser) mayOpen(info fs.FileInfo) bool {
	const groupAndOthersRead, groupAndOthersEnter = 0o044, 0o011
	needed := fs.FileMode(groupAndOthersRead)
	if info.IsDir() {
		needed = groupAndOthersEnter
	}
	return platform.OwnerOf(info).UID == u.uid || info.Mode()&needed != 0
}
