//go:build interop

package interop

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/rig"
)

// TestAGoModuleElsewhereVerifiesACode follows "Use it from Go" in api/README.md. The repository is a new one with the
// files of the checkout, so uncommitted changes count, and no history is needed.
func TestAGoModuleElsewhereVerifiesACode(t *testing.T) {
	x, work, module := rig.Power(t).Tenant(t), t.TempDir(), t.TempDir()
	here := strings.NewReplacer("n1.strongroom.example:7300", x.Rack.Chassis[0].APIAddr(), "/srv/git", work)
	program := here.Replace(codeblock.Text(t, "block:go-program"))
	steps := here.Replace(codeblock.Text(t, "block:go-module"))
	setting := here.Replace(codeblock.Text(t, "block:go-git-url"))

	// Git reaches only files. Go has a module cache of its own, and fills it from the usual one before it asks the proxy.
	rig.Write(t, module+"/main.go", program)
	t.Log(rig.Shell(t, "../..", fmt.Sprintf("work=%q module=%q", work, module)+`
		mkdir "$work/strongroom"
		git ls-files -z -co --exclude-standard | tar -c --null --ignore-failed-read -T - | tar -x -C "$work/strongroom"
		unset GIT_ALLOW_PROTOCOL $(git rev-parse --local-env-vars)
		export GIT_CONFIG_GLOBAL=$work/gitconfig GIT_CONFIG_NOSYSTEM=1
		git config --global protocol.allow never; git config --global protocol.file.allow always
		cd "$work/strongroom"
		git init -q -b main; git add -A; git -c user.name=test -c user.email=test@example.com commit -q -m test
		proxy=$(go env GOPROXY)
		export GOPROXY=file://$(go env GOMODCACHE)/cache/download,${proxy/direct/off}
		export GOMODCACHE=$work/modules GOFLAGS=-modcacherw GOSUMDB=off GONOPROXY= GOWORK=off GOTOOLCHAIN=local
		PATH=$(go env GOROOT)/bin:$PATH
		cd "$module"
		`+setting+steps+"cat go.mod"))

	// The key is two days old, so the program renews it at once.
	rig.Check(t, os.Symlink(x.Frontend.Dir, module+"/web-1"))
	keyFile := filepath.Join(x.Frontend.Dir, client.KeyFile)
	oldKey, err := os.ReadFile(keyFile)
	rig.Check(t, err)
	seed := x.Named("u-1042").Import()
	rig.Check(t, os.Chtimes(keyFile, time.Time{}, time.Now().Add(-48*time.Hour)))
	signin := exec.CommandContext(rig.Deadline(t, 2*rig.Patience), "./signin")
	signin.Dir, signin.Stderr = module, os.Stderr
	keyboard, err := signin.StdinPipe()
	rig.Check(t, err)
	screen, err := signin.StdoutPipe()
	rig.Check(t, err)
	rig.Check(t, signin.Start())
	defer func() { rig.Check(t, errors.Join(keyboard.Close(), signin.Wait())) }()
	rig.Eventually(t, func(context.Context) error {
		if key, err := os.ReadFile(keyFile); err != nil || bytes.Equal(key, oldKey) {
			return errors.Join(errors.New("the key isn't renewed"), err)
		}
		return nil
	})

	code, lines := rig.TOTP(t, seed, time.Now()), bufio.NewScanner(screen)
	for _, try := range [][2]string{{"12345", "Refused."}, {code, "Welcome."}, {code, "Refused."}} {
		typed, want := try[0], try[1]
		fmt.Fprintln(keyboard, typed)
		if lines.Scan(); lines.Text() != want {
			t.Errorf("the program says %q, want %q", lines.Text(), want)
		}
	}
}
