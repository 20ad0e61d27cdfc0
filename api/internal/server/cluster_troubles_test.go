package server

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/node"
	"strongroom.internal/cluster/node/nodetest"
)

// causesOf are the causes, and ! after the critical ones.
func causesOf(all []wire.Trouble) string {
	var causes []string
	for _, t := range all {
		causes = append(causes, t.Cause+map[string]string{"critical": "!", "warning": ""}[t.Severity])
	}
	return strings.Join(causes, " ")
}

// A client that tries to renew its refused key tries a second key too.
func TestARefusedClientIsListedOnceAndByItsName(t *testing.T) {
	r, folder := newRig(t), client.Folder(t.TempDir())
	_, err := folder.NewKey()
	if err = errors.Join(err, folder.Finish("web-7", r.Identity.Authority)); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		problem(t, errorOf(folder.Renew(t.Context(), r.from(t, folder))), "unknown-client")
	}
	nodetest.Eventually(t, func() error {
		keys := slices.DeleteFunc(r.api.health.RefusedNames(), func(name string) bool { return name != "web-7" })
		status, err := r.api.getCluster(t.Context(), nil, nil)
		if err != nil {
			return err
		}
		all := slices.DeleteFunc(status.Troubles, func(t wire.Trouble) bool { return !strings.Contains(t.Text, `"web-7"`) })
		if len(keys) != 2 || causesOf(all) != "clients-refused" {
			return fmt.Errorf("%d keys: %+v", len(keys), all)
		}
		return nil
	})
}

// The status and the metrics of a real node follow a front-end that never renews its key.
func TestTroublesOfAClientLastUntilItIsSuspended(t *testing.T) {
	var days atomic.Int64
	r := newRigWith(t, func(c *node.Config) {
		c.Now = func() time.Time { return time.Now().Add(time.Duration(days.Load()) * 24 * time.Hour) }
	})
	check := func(want string, metrics ...string) {
		t.Helper()
		status, err := r.api.getCluster(t.Context(), nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		got := causesOf(slices.DeleteFunc(status.Troubles, func(t wire.Trouble) bool { return !strings.HasPrefix(t.Cause, "client") }))
		if got != want {
			t.Errorf("day %d: %q, want %q", days.Load(), got, want)
		}
		page := httptest.NewRecorder()
		r.api.Metrics().ServeHTTP(page, httptest.NewRequest(http.MethodGet, "/metrics", nil))
		for cause := range strings.FieldsSeq(want) {
			cause, critical := strings.CutSuffix(cause, "!")
			severity := wire.SeverityWarning
			if critical {
				severity = wire.SeverityCritical
			}
			metrics = append(metrics, fmt.Sprintf("strongroom_troubles{cause=%q,severity=%q} 1\n", cause, severity))
		}
		for _, line := range metrics {
			if !strings.Contains(page.Body.String(), line) {
				t.Errorf("day %d: the metrics lack %s", days.Load(), line)
			}
		}
	}
	key, public := newClientKey(t)
	problem(t, errorOf(r.with(t, key).Verify(t.Context(), "alice", wire.Verification{Code: wire.NewSecret("123456")})), "unknown-client")
	nodetest.Eventually(t, func() error {
		if len(r.api.health.RefusedNames()) == 0 {
			return errors.New("the refusal isn't noted") // that happens after the answer
		}
		return nil
	})
	check("clients-refused")
	web := wire.ClientRequest{PublicKey: public, Role: "frontend", Tenant: "acme", Name: "web", LifetimeSeconds: 365 * 24 * 3600}
	if _, err := r.client(t, "operator/test").AdmitClient(t.Context(), web); err != nil {
		t.Fatal(err)
	}
	check("")
	if status, _ := r.LogTrees(t.Context()); r.api.health.EntriesPerDay(t.Context(), status, r.Now().Add(time.Hour)) < 1 {
		t.Error("the log's entries of today don't count as growth")
	}
	days.Store(5)
	check("client-key-ends")
	days.Store(8)
	check("client-expired!", "strongroom_client_key_left_seconds -")
	days.Store(350)
	check("client-expired!")
	days.Store(366)
	check("client-expired!", "strongroom_client_admission_left_seconds -")
	if _, err := r.client(t, "operator/test").Suspend(t.Context(), wire.Suspension{Client: "spiffe://test/tenant/acme/frontend/web"}); err != nil {
		t.Fatal(err)
	}
	check("", "strongroom_client_key_left_seconds +Inf")
}
