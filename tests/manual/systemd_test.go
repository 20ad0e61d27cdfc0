//go:build e2e

package manual

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"

	"strongroom.internal/tests/rig"
)

// units stands in for the servers' systemd, which runs only on a machine that it has booted. Their systemctl asks it to run the connectors.
type units struct {
	t       *testing.T
	servers servers

	mu       sync.Mutex
	programs map[string]*rig.Program // by HOST/CONNECTOR
	starts   int
}

func startUnits(t *testing.T, s servers) *units {
	u := &units{t: t, servers: s, programs: map[string]*rig.Program{}}
	listener := httptest.NewServer(u)
	t.Cleanup(listener.Close)
	for _, host := range serverNames {
		s.writeScript(t, host+"/bin/systemctl", fmt.Sprintf(`unit=${*: -1}; exec curl -sS --noproxy '*' "%s/%s/${unit#*@}?$1"`, listener.URL, host))
	}
	return u
}

func (u *units) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	u.mu.Lock()
	defer u.mu.Unlock()
	name, verb := r.URL.Path[1:], r.URL.RawQuery
	host, connector, _ := strings.Cut(name, "/")
	program := u.programs[name]
	if program != nil && (verb == "restart" || verb == "stop" || verb == "disable") {
		program.Stop()
		delete(u.programs, name)
	}
	switch verb {
	case "restart":
		u.programs[name] = u.servers.startService(u.t, host, connector)
		u.starts++
	case "show":
		fmt.Fprintf(w, "ExecStart={ argv[]=strongroom --config %s }\nActiveState=%s\n", u.servers.file(host, connector+".toml"), describeState(program))
	}
}

func describeState(p *rig.Program) string {
	if p == nil {
		return "inactive"
	}
	if _, err := os.Stat(fmt.Sprint("/proc/", p.PID())); err != nil {
		return "failed"
	}
	return "active"
}

// find returns nil for a connector that is stopped.
func (u *units) find(host, connector string) *rig.Program {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.programs[host+"/"+connector]
}

func (u *units) countStarts() int {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.starts
}
