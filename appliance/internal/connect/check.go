package connect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/people/directory"
)

// Trial says what Connector.Try tries.
type Trial struct {
	Config  string // the path of the configuration
	Name    string // as somebody would type it; may be empty
	Offline bool   // nobody is asked
}

// TrialResult is what `strongroom connect NAME check` prints.
type TrialResult struct {
	Config     string            `json:"config"`
	OK         Verdict           `json:"ok"`
	NotChecked []string          `json:"not_checked,omitzero"` // what a passed check says nothing about
	Critical   []CriticalProblem `json:"critical,omitzero"`
	Servers    []serverTrial     `json:"directory_servers,omitzero"`
	Person     *personTrial      `json:"person,omitzero"`
	PortalTrial
}

// Verdict says whether a connector works.
type Verdict string

// The verdicts.
const (
	Works Verdict = "yes"
	Fails Verdict = "no"
	// NotChecked says that no fault was found, but the cluster's opinion is missing.
	NotChecked Verdict = "not checked"
	// FilesAreGood says that no fault was found in the files, and that the caller has asked for nothing else.
	FilesAreGood Verdict = "yes, as far as the files show"
)

// MarshalJSON writes true if the exit code is 0. Scripts find the rest in not_checked.
func (v Verdict) MarshalJSON() ([]byte, error) {
	return strconv.AppendBool(nil, v == Works || v == FilesAreGood), nil
}

// CriticalProblem is something that stops all sign-ins to one or more applications.
type CriticalProblem struct {
	Problem string `json:"problem"`
}

// Entries of not_checked. There is no verdict without the cluster or the policy.
const allServers, theCluster, thePolicy = "all servers", "the cluster", "the policy and the access rules"

// setVerdict sums up a check that has ended with an error, or with nil. It returns nil only if the verdict is yes.
func (r *TrialResult) setVerdict(err error) error {
	missing := slices.IndexFunc(r.NotChecked, func(name string) bool { return name == theCluster || name == thePolicy })
	switch {
	case err != nil:
		r.OK = Fails
	case missing >= 0:
		r.OK = NotChecked
		return term.WithExit(term.ExitNotChecked, fmt.Errorf("%s couldn't be checked. "+
			"Run this again once the cluster answers, and accepts the key", r.NotChecked[missing]))
	case slices.Contains(r.NotChecked, allServers):
		r.OK = FilesAreGood
	default:
		r.OK = Works
	}
	return err
}

func (r *TrialResult) addCritical(problems ...error) {
	for _, problem := range problems {
		r.Critical = append(r.Critical, CriticalProblem{problem.Error()})
	}
}

type serverTrial struct {
	Server string `json:"server"`
	Result string `json:"result"`
}

type personTrial struct {
	Login     string   `json:"login"`
	Name      string   `json:"name"`
	Address   string   `json:"address,omitzero"`
	DN        string   `json:"dn"`
	ID        string   `json:"id,omitzero"`
	Barred    string   `json:"barred,omitzero"`
	Protected bool     `json:"protected,omitzero"`
	Groups    []string `json:"groups"`
	Account   string   `json:"account,omitzero"`
	State     string   `json:"account_state,omitzero"`
}

// trialTimeout bounds the questions about one name, and the advisory probes.
const trialTimeout = 20 * time.Second

// addAdvisoryProbe adds a question that Try asks, and whose failures are only warnings.
func (s *service) addAdvisoryProbe(probe func(context.Context) []error) {
	s.advisoryProbes = append(s.advisoryProbes, probe)
}

// Try is Check, and then asks each server of the directory, and about the name if there is one. The result is nil only if the
// configuration is wrong.
func (k Connector) Try(ctx context.Context, trial Trial, log hclog.Logger) (*TrialResult, error) {
	s := &service{monitor: newMonitor(k.Name, log)}
	defer s.close()
	if _, err := k.warnAndOpen(s, trial.Config); err != nil {
		return nil, term.WithExit(term.ExitConfig, err)
	}
	if err := k.checkServiceAccess(trial.Config); err != nil {
		return nil, term.WithExit(term.ExitConfig, err)
	}
	if trial.Name != "" && s.directory == nil {
		return nil, term.WithExit(term.ExitUsage, fmt.Errorf("--name needs the table [ldap] in %s", trial.Config))
	}
	result := &TrialResult{Config: trial.Config}
	var err error
	if s.tryPortal != nil {
		result.PortalTrial, err = s.tryPortal(trial)
	}
	if trial.Offline {
		result.NotChecked = []string{allServers}
		return result, result.setVerdict(err)
	}
	if s.directory != nil {
		var serversErr error
		result.Servers, serversErr = s.tryServers(ctx)
		err = errors.Join(err, serversErr)
		if !slices.ContainsFunc(result.Servers, func(t serverTrial) bool { return t.Result != "failed" }) {
			result.addCritical(errors.New("no directory server works"))
		}
	}
	var errRole error
	result.NotChecked, errRole = s.listUnchecked(ctx)
	errClosures := s.tryClosures(ctx, result)

	ctx, cancel := context.WithTimeout(ctx, trialTimeout)
	defer cancel()
	if trial.Name != "" {
		var nameErr error
		result.Person, nameErr = s.tryName(ctx, trial.Name)
		err = cmp.Or(err, nameErr)
	}
	if err == nil {
		err = s.tryAccess(ctx, result)
	}
	err = errors.Join(err, errClosures)
	hasClusterAnswered := errRole != nil || !slices.Contains(result.NotChecked, theCluster)
	if s.requiredProbe != nil && hasClusterAnswered {
		err = cmp.Or(err, s.requiredProbe(ctx))
	}
	err = cmp.Or(err, errRole)
	for _, probe := range s.advisoryProbes {
		for _, failure := range probe(ctx) {
			log.Warn(failure.Error())
		}
	}
	return result, result.setVerdict(err)
}

// tryClosures fails if the rules or the policy close an application to everybody.
func (s *service) tryClosures(ctx context.Context, result *TrialResult) (failures error) {
	if len(s.access.applications) == 0 {
		return nil
	}
	if slices.Contains(result.NotChecked, theCluster) {
		result.addCritical(errors.New("nobody can sign in here until the cluster answers and accepts this key"))
		return nil
	}

	closures, err := s.access.fetchClosures(ctx)
	if err != nil {
		result.NotChecked = append(result.NotChecked, thePolicy)
	}
	for _, closure := range closures {
		result.addCritical(closure)
		failures = errors.Join(failures, closure)
	}
	return failures
}

// listUnchecked names the servers that the verdict says nothing about. It asks the cluster as /readyz does. A failure
// is no fault, because a check also runs before operators have admitted the connector. Only the wrong role is one.
func (s *service) listUnchecked(ctx context.Context) ([]string, error) {
	if s.probeCluster == nil {
		return s.uncheckedPeers, nil
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	if err := s.probeCluster(ctx); err != nil {
		s.log.Warn("the connector won't work until the cluster answers and accepts its key", "error", term.Explain(err))
		if problem, isProblem := errors.AsType[*wire.Problem](err); !isProblem || !problem.Named("forbidden") {
			err = nil
		}
		return append([]string{theCluster}, s.uncheckedPeers...), err
	}
	s.warnOfAdmissionEnd(ctx, client.Folder(s.config.Credentials))
	for _, warning := range s.compareWithCluster(context.WithoutCancel(ctx)) {
		s.log.Warn(warning.Error())
	}
	return s.uncheckedPeers, nil
}

func (s *service) tryServers(ctx context.Context) (trials []serverTrial, _ error) {
	var failures []error
	for _, status := range s.directory.CheckServers(ctx) {
		trial := serverTrial{Server: status.Address, Result: "ok"}
		if status.Err != nil {
			trial.Result = "failed"
			// Only the text: a TLS or network error would get the advice that is meant for nodes.
			failures = append(failures, fmt.Errorf("ldap: %s: %s", status.Address, status.Err.Error()))
		} else if status.Slowness != nil {
			trial.Result = "slow"
			failures = append(failures, fmt.Errorf("ldap: %s: %w", status.Address, status.Slowness))
		}
		trials = append(trials, trial)
	}
	return trials, errors.Join(append(failures, s.directory.CheckDetectedKind())...)
}

// tryName looks up a user in the directory and the cluster, for `check --name`.
// For a user who exists but is rejected, it returns both the description and an error.
func (s *service) tryName(ctx context.Context, name string) (*personTrial, error) {
	p, err := s.directory.Find(ctx, name, s.names.StripDomains...)
	if directory.RefusalOf(err) == "" && err != nil {
		return nil, fmt.Errorf("ldap: %s", err.Error())
	}
	if p.DN == "" {
		return nil, term.WithExit(term.ExitRefused, fmt.Errorf("%+q: %w", name, err))
	}
	if err := s.directory.CompleteGroups(ctx, &p); err != nil {
		return nil, fmt.Errorf("ldap: %s", err.Error())
	}

	trial := &personTrial{
		Login: p.Login, Name: p.DisplayName, Address: p.Address, DN: p.DN, ID: p.ID, Barred: string(p.Barred), Protected: p.Protected,
		Groups: append([]string{}, p.GroupDNs...),
	}
	trial.Account, trial.State, err = s.describeAccountOf(ctx, p)
	if refusal := cmp.Or(p.Barred, directory.RefusalOf(err)); refusal != "" {
		return trial, term.WithExit(term.ExitRefused, fmt.Errorf("%+q: %w", name, refusal))
	}

	for _, a := range s.access.applications {
		if a.CheckGroupList == nil {
			continue
		}
		if refusal := a.CheckGroupList(access.Request{Application: a, Person: p}); refusal != nil {
			s.log.Warn("this gateway rejects the person", "service", a.Name, "error", refusal)
		}
	}
	return trial, err
}

func (s *service) describeAccountOf(ctx context.Context, p directory.Person) (name, state string, err error) {
	if name, err = p.FindAccount(ctx, s.cluster); err != nil {
		return "", "", err
	}
	account, err := s.cluster.GetAccount(ctx, name)
	problem, _ := errors.AsType[*wire.Problem](err)
	switch {
	case problem != nil && problem.Named("not-found"):
		return name, "doesn't exist yet", nil
	case err != nil:
		return name, "", err
	case !account.SuspendedAt.IsZero():
		return name, "suspended", nil
	case !account.HadFactor:
		return name, "not enrolled", nil
	}
	return name, "enrolled", nil
}
