package company

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/people/directory"
)

// lookUp has the questions that a server answers for the operator, whose key reads no accounts.
type lookUp struct {
	PasskeysOf    []string // accounts
	ListsWaivable bool
	Groups        []string // each a DN or an id; not with the other questions

	SurveysAccounts bool              `json:",omitzero"`
	PlansAccounts   bool              `json:",omitzero"` // of the synchronisation; not with the other questions
	JudgesGroupsOf  *wire.AccessRules `json:",omitzero"` // the answer is in the notes; not with the other questions
	Forecast        *connect.Survey   `json:",omitzero"` // not with the other questions
}

// found has the answers to a lookUp.
type found struct {
	Passkeys       map[string][]passkey // by account
	Waivable       []string             // for enrol_accounts
	WaivableLogins []string
	Groups         map[string]directory.Group // as they were asked for, without those that are missing
	AccountKinds   []connect.AccountKind      // nil unless they were read
	Accounts       accountChanges
	Cohorts        []*connect.Cohort
}

// passkey is one with which an officer can sign.
type passkey struct{ SSHKey, Description string }

// lookUpAccounts prefers a server on the inner network. It finds nothing while no connector is admitted that reads accounts.
func (r *run) lookUpAccounts(ctx context.Context, questions lookUp) (found, error) {
	for _, in := range slices.Concat(r.instances.of(syncPart), r.instances.of(deskPart), r.instances.of(portalPart)) {
		if !in.isRefused && r.has.servesKey(in.state.PublicKeys[in.keys[0].setting]) {
			answer, err := r.send(ctx, in, request{Step: stepLookUp, LookUp: questions})
			return answer.Found, err
		}
	}
	return found{}, nil
}

// lookUpGroups returns nil if no server can read the directory.
func (r *run) lookUpGroups(ctx context.Context, questions lookUp) (map[string]directory.Group, error) {
	for _, in := range slices.Backward(r.instances) {
		password := stringAt(tableAt(in.settings, "ldap"), "bind_password_file")
		lacksPassword := secretName.MatchString(password) && in.secrets[password] == "" && in.state.SecretDigests[password] == ""
		if tableAt(in.settings, "ldap") != nil && !in.isRefused && !lacksPassword {
			answer, err := r.send(ctx, in, request{Step: stepLookUp, LookUp: questions})
			return answer.Found.Groups, err
		}
	}
	return nil, nil
}

func (x *installation) lookUp(ctx context.Context) error {
	switch questions := x.request.LookUp; {
	case questions.JudgesGroupsOf != nil:
		return x.judgeGroups(ctx)
	case questions.Forecast != nil:
		return x.takeSurvey(ctx)
	case questions.PlansAccounts && x.part == syncPart:
		return x.planAccounts(ctx)
	case questions.Groups == nil:
		return x.readAccounts(ctx)
	}
	return x.withTrialConfig(pickKeys(x.settings, "ldap"), func(path string) error {
		people, err := connect.ReadClientDirectory(path)
		if err != nil {
			return err
		}
		x.reply.Found.Groups = map[string]directory.Group{}
		for _, text := range x.request.LookUp.Groups {
			if group, err := people.FindGroup(ctx, text); err == nil {
				x.reply.Found.Groups[text] = group
			} else if !errors.Is(err, directory.ErrNoGroup) {
				return err
			}
		}
		return nil
	})
}

// connectToCluster uses the connector's own key.
func (x *installation) connectToCluster() (*client.Client, error) {
	credentials, errKey := x.keyFolder(x.keys[0]).TLS()
	nodes, errNodes := connect.NodeAddresses(listAt[string](x.settings, "nodes"))
	if err := errors.Join(errKey, errNodes); err != nil {
		return nil, err
	}
	return client.New(client.Config{Nodes: nodes, TLS: credentials, KnownAccountsOnly: true})
}

func (x *installation) readAccounts(ctx context.Context) error {
	cluster, err := x.connectToCluster()
	if err != nil {
		return err
	}
	defer cluster.Close()
	x.reply.Found.Passkeys = map[string][]passkey{}
	for _, name := range x.request.LookUp.PasskeysOf {
		if x.reply.Found.Passkeys[name], err = fetchPasskeys(ctx, cluster, name); err != nil {
			return fmt.Errorf("reading the account %q: %w", name, err)
		}
	}
	if x.request.LookUp.SurveysAccounts {
		ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
		defer cancel()
		if x.reply.Found.AccountKinds, err = connect.SurveyAccounts(ctx, cluster); err != nil {
			return err
		}
	}
	if !x.request.LookUp.ListsWaivable {
		return nil
	}
	rows, err := access.ListWaivable(ctx, cluster)
	for _, row := range rows {
		x.reply.Found.Waivable = append(x.reply.Found.Waivable, row.WaiverID)
		x.reply.Found.WaivableLogins = append(x.reply.Found.WaivableLogins, row.Person.Login)
	}
	return err
}

func fetchPasskeys(ctx context.Context, cluster *client.Client, name string) (passkeys []passkey, _ error) {
	account, err := cluster.GetAccount(ctx, name)
	if problem, isProblem := errors.AsType[*wire.Problem](err); isProblem && problem.Named("not-found") {
		return nil, nil
	}
	if err != nil || !account.SuspendedAt.IsZero() {
		return nil, err
	}
	for _, k := range account.Credentials {
		if k.Passkey != nil && k.Passkey.SSHKey != "" && k.Passkey.Usable && k.State == wire.StateActive {
			passkeys = append(passkeys, passkey{k.Passkey.SSHKey, fmt.Sprintf("named %+q, added at %s", k.Name, term.FormatTime(k.AddedAt))})
		}
	}
	return passkeys, nil
}
