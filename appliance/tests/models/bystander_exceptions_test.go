//go:build e2e && !race

package models

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

const alertsFile = "../../monitoring/alerts.yml"

// lockoutException is a state in which bystanders are locked out on purpose, or unavoidably.
type lockoutException struct {
	name, reason string
	alert        string // in alerts.yml
	sample       string // the line of /metrics that fires the alert

	// provoke brings the state about, and reports whether a user who depends on it is locked out.
	provoke func(*bystanderHistory) bool
	// repair ends the state, if other users are affected.
	repair func(*bystanderHistory)
}

var lockoutExceptions = []lockoutException{
	{
		name:    "a client's signed end date passes",
		reason:  "operators approved its access only until then",
		alert:   "StrongroomClientExpired",
		sample:  `strongroom_troubles{cause="client-expired",severity="critical"} 1`,
		provoke: (*bystanderHistory).passSignedEndDate,
	},
	{
		name:    "clocks jump by more than two minutes",
		reason:  "a false time server could otherwise make the codes of another time valid",
		alert:   "StrongroomNoNodeReady",
		sample:  `strongroom_ready{check="clock"} 0`,
		provoke: (*bystanderHistory).stepClocksTooFar,
		repair:  (*bystanderHistory).confirmClock,
	},
	{
		name:    "a user has only SMS during an SMS outage",
		reason:  "their code can't reach them, and a password alone isn't enough",
		alert:   "StrongroomCodesUndelivered",
		sample:  `strongroom_troubles{cause="codes-undelivered",severity="critical"} 1`,
		provoke: (*bystanderHistory).signInDuringSMSOutage,
		repair: func(h *bystanderHistory) {
			h.advanceClocks(time.Hour) // the waiting code expires
			h.smsProvider.Restore()
		},
	},
	{
		name:    "the disk is full",
		reason:  "no sign-in is accepted without its entry in the audit log",
		alert:   "StrongroomDiskFull",
		sample:  `strongroom_troubles{cause="disk-low",severity="critical"} 1`,
		provoke: (*bystanderHistory).exhaustDiskSpace,
		repair:  (*bystanderHistory).restartNode,
	},
	{
		name:    "a denied group that had members is missing, and they aren't recorded",
		reason:  "a deleted group looks like a hidden one, whose members must stay denied",
		alert:   "StrongroomGroupMissing",
		sample:  `strongroom_connector_missing_groups{connector="radius"} 1`,
		provoke: (*bystanderHistory).deleteGroupWithMembers,
		repair:  (*bystanderHistory).replaceMissingGroup,
	},
}

func (h *bystanderHistory) checkException(e lockoutException) {
	if !e.provoke(h) {
		h.fail("a user gets in, although %s", e.reason)
	}
	h.awaitMetric(e.sample)
	h.checkAlertRule(e)

	if e.repair != nil {
		e.repair(h)
	}
	h.checkSignIns()
}

// checkAlertRule checks that the alert reads the exception's metric. alerts_test.yml tests the expressions themselves.
func (h *bystanderHistory) checkAlertRule(e lockoutException) {
	rules, err := os.ReadFile(alertsFile)
	rig.Check(h.t, err)
	_, rule, _ := strings.Cut(string(rules), "- alert: "+e.alert+"\n")
	rule, _, _ = strings.Cut(rule, "- alert: ")

	if metric, _, _ := strings.Cut(e.sample, "{"); !strings.Contains(rule, metric) {
		h.fail("%s has no alert %s that reads %s", alertsFile, e.alert, metric)
	}
}

func (h *bystanderHistory) passSignedEndDate() bool {
	u, pilot := h.findUser(steadyAccount), h.admitClient("verifier", "pilot", "--lifetime=3d", "--exempt-from-rules")
	rig.Check(h.t, h.runWithKey(h.path("pilot"), "client", "renew"))
	rig.Check(h.t, u.signInAtAPI(h.t.Context(), pilot, u.readCode()))

	h.advanceClocks(7 * site.Day)
	return rig.Problem(u.signInAtAPI(h.t.Context(), pilot, u.readCode())) == "unknown-client"
}

func (h *bystanderHistory) stepClocksTooFar() bool {
	rig.AdvanceClock(h.t, maxUnconfirmedStep+10*time.Second)
	return h.isNodeRefusing()
}

// exhaustDiskSpace has the node demand a free TiB.
func (h *bystanderHistory) exhaustDiskSpace() bool {
	h.restartNodeWith("[limits]\nmin_free_mib = 1048576\n")
	h.awaitMetric(`strongroom_ready{check="quorum"} 1`)
	h.awaitMetric(`strongroom_ready{check="keys"} 1`)
	return h.isNodeRefusing()
}

// isNodeRefusing tries a right code. It gives up early, because the client retries for as long as a node answers 503.
func (h *bystanderHistory) isNodeRefusing() bool {
	u := h.findUser(steadyAccount)
	err := u.signInAtAPI(rig.Deadline(h.t, time.Second), h.Frontend, u.readCode())
	h.note("the API answers: %v", err)
	return err != nil && h.node.Ready(h.t.Context()) != nil
}

func (h *bystanderHistory) signInDuringSMSOutage() bool {
	h.smsProvider.Cut()
	step := requestSMS(h.NewBrowser().EnterPassword(smsAccount))
	h.awaitFailedConnection(h.smsProvider)

	h.advanceClocks(time.Minute)
	return len(h.smsCodes) == 0 && !step.Browser.IsSignedIn()
}

// deleteGroupWithMembers closes the VPN. The applications whose rules don't name the group stay open.
func (h *bystanderHistory) deleteGroupWithMembers() bool {
	h.radius.Stop()
	rig.Shell(h.t, h.dir, "find . -name 'group-*.json' -delete") // as on a new server; only Samba has memberOf here
	h.Directory.Delete(contractorsGroup)
	h.startRADIUS()

	h.checkAllDenials()
	h.checkSignInsWithoutApp()
	return h.signInAtVPN(h.findUser(steadyAccount)) != nil
}

// replaceMissingGroup creates another group with the same member, and has operators put its id into the policy.
func (h *bystanderHistory) replaceMissingGroup() {
	ctx, operator, group := h.t.Context(), h.openOperator(), h.makeName(contractorsGroup)
	h.Directory.AddGroup(group, "conny")

	tenant, err := operator.GetTenant(ctx, site.Tenant)
	rig.Check(h.t, err)
	tenant.Policy.Groups[contractorsGroup] = h.Directory.ID(group)
	rig.Check(h.t, h.rack.Approved(ctx)(operator.PutPolicy(ctx, site.Tenant, tenant.Policy)))
	h.checkAllDenials()
}

// scrapeMetrics returns the page that has a metric: the node's, or that of RADIUS.
func (d *deployment) scrapeMetrics(metric string) string {
	address := d.node.MetricsAddr()
	if strings.HasPrefix(metric, "strongroom_connector_") {
		address = d.radiusMetrics
	}
	page, _ := rig.Get(d.T.Context(), "http://"+address+"/metrics") // empty while the program starts
	return page
}

func (d *deployment) awaitMetric(sample string) {
	rig.Eventually(d.T, func(context.Context) error {
		if !strings.Contains(d.scrapeMetrics(sample), "\n"+sample+"\n") {
			return fmt.Errorf("the metrics don't have the line %s", sample)
		}
		return nil
	})
}

func (d *deployment) readMetric(name string) float64 {
	_, rest, _ := strings.Cut(d.scrapeMetrics(name), "\n"+name+" ")
	text, _, _ := strings.Cut(rest, "\n")
	value, err := strconv.ParseFloat(text, 64)
	rig.Check(d.T, err)
	return value
}
