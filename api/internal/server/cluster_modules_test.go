package server

import (
	"crypto/tls"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

func newTPMJoinRequest(t *testing.T, id, serial string) wire.JoinRequest {
	_, key := newClientKey(t)
	return wire.JoinRequest{
		Node: id, ClusterAddress: id + ":1", APIAddress: id + ":2", IdentityKey: key, LogKey: key, TransportKey: key,
		ModuleSerial: serial, ModuleDetails: "tpm IBM SW   TPM, firmware 1",
	}
}

func TestSoftwareWarnsUntilItIsAcknowledged(t *testing.T) {
	r := newRigWith(t)
	operator := r.client(t, "operator/olga")
	expectStatus := func(acknowledged bool) {
		t.Helper()
		seen, err := operator.GetCluster(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		want := wire.Modules{SafeKind: wire.ModuleUnknown, Weakest: wire.ModuleSoftware, SoftwareAcknowledged: acknowledged}
		if n := seen.Nodes[0]; seen.Modules != want || n.ModuleKind != wire.ModuleSoftware || n.ModuleProof != "reported" {
			t.Errorf("%+v with the node %+v", seen.Modules, n)
		}
		// This rig's token is its safe too.
		if causes := causesOf(seen.Troubles); strings.Contains(causes, "software-module") == acknowledged || !strings.Contains(causes, "node-is-safe!") {
			t.Errorf("acknowledged: %v, and the troubles are %s", acknowledged, causes)
		}
	}
	remark := wire.LogRemark{Text: "a lab", AcknowledgeSoftware: true}
	expect(t, wire.Done)(operator.WriteLogRemark(t.Context(), wire.LogRemark{Text: "something else"}))
	expectStatus(false)
	expect(t, wire.Done)(operator.WriteLogRemark(t.Context(), remark))
	expectStatus(true)

	page := httptest.NewRecorder()
	r.api.Metrics().ServeHTTP(page, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	for _, line := range []string{
		`strongroom_module_info{kind="software",proof="reported"} 1`, `strongroom_safe_info{kind="unknown"} 1`, "strongroom_software_modules 1",
	} {
		if !strings.Contains(page.Body.String(), line+"\n") {
			t.Errorf("the metrics lack %s", line)
		}
	}
}

func TestAnAdmissionHasLabelsOnlyOnRequest(t *testing.T) {
	r := newRigWith(t)
	operator := r.nameOperator(t)
	request := newTPMJoinRequest(t, "n2", "7")
	for _, request.WithLabels = range []bool{false, true} {
		p, err := operator.AdmitNode(t.Context(), request)
		if err != nil || strings.Contains(p.Text, "\nmodule kind: software") != request.WithLabels {
			t.Errorf("with labels: %v: %+v, %v", request.WithLabels, p, err)
		}
	}
}

func TestAdmitNodeRefusesACloneAndTheSafe(t *testing.T) {
	r := newRigWith(t)
	operator := r.nameOperator(t)
	if _, err := operator.AdmitNode(t.Context(), newTPMJoinRequest(t, "n2", "7")); err != nil {
		t.Fatal(err)
	}
	onSafe := newTPMJoinRequest(t, "n4", "8")
	var err error
	if onSafe.IdentityKey, err = node.View(r.Node.Node, machine.State.Safe); err != nil {
		t.Fatal(err)
	}
	for want, request := range map[string]wire.JoinRequest{"cloned virtual machine": newTPMJoinRequest(t, "n3", "7"), "of the safe": onSafe} {
		if _, err := operator.AdmitNode(t.Context(), request); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("node %s: %v, want %q", request.Node, err, want)
		}
	}
}

// nameOperator has proposals wait for the signature of olga, and returns her client.
func (r *rig) nameOperator(t *testing.T) *client.Client {
	t.Helper()
	key, line := newSSHKey(t)
	roster := wire.Roster{Operators: []wire.Operator{{Name: "olga", Key: line}}, Approvals: 1}
	_, errRoster := r.client(t, "operator/old").PutOperators(t.Context(), roster)
	session, err := client.NewSession(key)
	if err := errors.Join(errRoster, err); err != nil {
		t.Fatal(err)
	}
	config := r.tls(t, "")
	config.Certificates = []tls.Certificate{*session}
	olga, err := r.newClient(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(olga.Close)
	return olga
}
