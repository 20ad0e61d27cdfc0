package cli

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/crypto/ssh"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/connect"
)

// connection is how a command reaches the cluster: its flags count first, then the client's configuration.
type connection struct {
	*term.Terminal
	configPath  string
	nodes       []string
	credentials string
	timeout     time.Duration
	newTenant   bool
	byLogin     bool

	printsPermit bool // see addPrintPermitFlag

	idempotencyKey, stepUp string      // the headers Idempotency-Key and Step-Up
	tenantHeader           string      // the header Tenant
	operator               ssh.Signer  // nil for other clients
	session                *tls.Config // of an operator; made once, because a security key needs a touch for it
	resolvedNodes          []string    // from the flags or the configuration
	expectedLines          []string    // lines of the proposal that a command asks for: see checkProposalMatchesRequest
}

// A request has time for several attempts. A longer --timeout makes each of them longer, for a slow network or node.
const (
	defaultTimeout     = 15 * time.Second
	attemptsPerTimeout = 5
)

// addConnectionFlags adds the flags to a command and all under it.
func (o *connection) addConnectionFlags(c *cobra.Command) *cobra.Command {
	f := c.PersistentFlags()
	f.StringVar(&o.configPath, "client-config", "",
		"TOML file with nodes and credentials (default ~/.config/strongroom/client.toml)")
	f.StringSliceVar(&o.nodes, "nodes", nil, "API addresses of the cluster's nodes: HOST:PORT,...")
	f.StringVar(&o.credentials, "credentials", "", "Folder with authority.pem, and cert.pem and key.pem, or the SSH key of an operator")
	f.DurationVar(&o.timeout, "timeout", defaultTimeout, "Time limit for a request, including retries on other nodes")
	_ = c.MarkPersistentFlagDirname("credentials")
	_ = c.MarkPersistentFlagFilename("client-config", "toml")
	return c
}

// addRequestFlags adds the headers of requests about accounts.
func (o *connection) addRequestFlags(c *cobra.Command) *cobra.Command {
	f := c.PersistentFlags()
	f.StringVar(&o.idempotencyKey, "idempotency-key", "",
		"Retry a request safely: for ten minutes, the same key gets the same response (default: a new key)")
	f.StringVar(&o.stepUp, "step-up", "", "Proof of a fresh second factor: a permit, or the whole id "+
		"that strongroom sign-in begin --purpose change has printed")
	f.StringVar(&o.tenantHeader, "tenant", "", "Tenant of the accounts; only operators and officers need it")
	f.BoolVar(&o.byLogin, "by-login", false, "Treat each ACCOUNT as a user's login, and find their account")
	return o.addConnectionFlags(c)
}

// resolveClientConfig fills in from the client's configuration what the flags leave open.
func (o *connection) resolveClientConfig() (client.Config, error) {
	nodes, credentials := o.nodes, o.credentials
	if len(nodes) == 0 || credentials == "" {
		c, err := o.readClientConfigFile()
		if err != nil {
			return client.Config{}, err
		}
		if len(nodes) == 0 {
			nodes = c.Nodes
		}
		credentials = cmp.Or(credentials, c.Credentials)
	}
	if len(nodes) == 0 || credentials == "" {
		return client.Config{}, term.WithExit(term.ExitUsage, errors.New(
			"give --nodes and --credentials, or write both to ~/.config/strongroom/client.toml. See \"Connect to the cluster\" in operators.md\n"+
				"  On a node, root needs neither for `strongroom cluster status`"))
	}
	nodes, err := connect.NodeAddresses(nodes)
	if err != nil {
		return client.Config{}, term.WithExit(term.ExitUsage, fmt.Errorf("--nodes: %w", err))
	}
	o.credentials, o.resolvedNodes = credentials, nodes
	config, err := o.loadClientTLS()
	attempt := max(o.timeout, defaultTimeout) / attemptsPerTimeout
	return client.Config{
		Nodes: nodes, TLS: config, Timeout: o.timeout, AttemptTimeout: attempt, KnownAccountsOnly: true,
	}, err
}

// loadClientTLS reads credentials: the SSH key of an operator, or the folder of another client.
func (o *connection) loadClientTLS() (_ *tls.Config, err error) {
	if o.session != nil {
		return o.session, nil
	}
	folder := client.Folder(o.credentials)
	if o.operator == nil { // otherwise its passphrase was typed already
		if o.operator, err = loadOperatorKey(o.Terminal, o.credentials); err != nil {
			return nil, err
		}
	}
	if o.operator != nil {
		o.session, err = folder.Session(o.operator)
		return o.session, err
	}
	if _, err := os.Stat(filepath.Join(o.credentials, client.KeyFile)); errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("reading the credentials: %s has neither an operator's SSH key in the file %q, nor a client's %s. "+
			"If an operator's key is lost, see \"Add or remove an operator\" in operators.md",
			o.credentials, operatorFile, client.KeyFile)
	}
	return folder.TLS()
}

// readClientConfigFile gives an empty configuration when there is no file and none was named.
func (o *connection) readClientConfigFile() (connect.ClientConfig, error) {
	var file connect.ClientFile
	var err error
	if path := o.findClientConfigFile(); path != "" {
		err = config.ReadInto(path, &file)
	}
	return file.ClientConfig, err
}

// findClientConfigFile returns "" when there is no file and none was named.
func (o *connection) findClientConfigFile() string {
	path, err := o.chooseClientConfigPath()
	if err != nil {
		return ""
	}
	if _, err := os.Stat(path); o.configPath == "" && errors.Is(err, fs.ErrNotExist) {
		return ""
	}
	return path
}

// connect makes the client. It also returns its configuration, which has the nodes and the credentials.
func (o *connection) connect() (*client.Client, client.Config, error) {
	config, err := o.resolveClientConfig()
	if err != nil {
		return nil, config, err
	}
	cluster, err := client.New(config)
	if err != nil {
		return nil, config, term.WithExit(term.ExitUsage, err)
	}
	o.renewKeyWhenRefused(cluster)
	return cluster, config, nil
}

// connectClient is connect for callers that need only the client.
func (o *connection) connectClient() (*client.Client, error) {
	cluster, _, err := o.connect()
	return cluster, err
}

// connectWithTimeout makes the client, and a context that bounds one request.
func (o *connection) connectWithTimeout(ctx context.Context) (*client.Client, context.Context, func(), error) {
	cluster, _, err := o.connect()
	if err != nil {
		return nil, nil, nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	if o.idempotencyKey != "" {
		ctx = client.WithIdempotencyKey(ctx, o.idempotencyKey)
	}
	return cluster, client.WithTenant(client.WithStepUp(ctx, o.stepUp), o.tenantHeader), func() { cancel(); cluster.Close() }, nil
}

// request is one request of a command to the cluster, with the arguments of the command.
type request struct {
	*client.Client
	ctx  context.Context
	args []string
}

// fileAnswer is an answer that goes to a new file as it is, or to stdout if there is no path.
type fileAnswer struct {
	path string
	text []byte
}

// runRequest returns the RunE of a command that sends a request to the cluster and prints the answer. Without an answer, it
// prints "done".
func (o *connection) runRequest(ask func(request) (answer any, err error)) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, args []string) error {
		cluster, ctx, end, err := o.connectWithTimeout(c.Context())
		if err != nil {
			return err
		}
		defer end()
		if err := o.replaceLoginInArgs(ctx, c, cluster, args); err != nil {
			return err
		}
		answer, err := ask(request{cluster, ctx, args})
		if isProposalWithoutEffect(c, err) {
			return term.WithExit(term.ExitRefused, err)
		}
		if err != nil {
			return err
		}
		o.warnOfStaleNodes(c.Context(), cluster, o.resolvedNodes)
		if p, is := answer.(*wire.Proposal); is && len(p.Displaced) > 0 {
			o.Warn("you have too many open proposals, so the node has dropped " + strings.Join(p.Displaced, ", ") +
				". Have the others approved or withdraw them, and then propose it again")
		}
		if p, is := answer.(*wire.Proposal); is && p.State == "open" && o.operator != nil && signsProposal(c) {
			if err := checkProposalMatchesRequest(c, args, p, o.expectedLines); err != nil {
				return err
			}
			if strings.Contains(p.Text, "\nact: rotate-key\n") {
				o.warnOfSilentNodes(request{cluster, c.Context(), args})
			}
			if answer, err = o.confirmAndSignProposal(request{cluster, c.Context(), args}, p); err != nil {
				return err
			}
		}
		if p, is := answer.(*wire.Proposal); is && p.State == "done" && strings.Contains(p.Text, "\nact: set-operators\n") {
			o.Say("now run `strongroom ceremony`: until then, the safe still trusts the former operators")
		}
		if p, is := answer.(*wire.Proposal); is && p.State == "done" && strings.Contains(p.Text, "\nact: admit-node\n") {
			o.Say("now run `strongroom ceremony` where the safe is")
		}
		if p, is := answer.(*wire.Proposal); is && signsProposal(c) && strings.Contains(p.Text, "\nact: remove-node\n") {
			o.sayWhatRemovalNeeds(p.State)
		}
		switch answer := answer.(type) {
		case nil:
			o.Say("done")
			return nil
		case alreadyPrinted:
			return nil
		case fileAnswer:
			return writeFileAnswer(o.Terminal, answer)
		}
		o.hidePermit(answer)
		if err := o.Print(answer); err != nil {
			return err
		}
		if p, is := answer.(*wire.Proposal); is && c.Name() == "approve" && slices.Contains([]string{"expired", "rejected", "withdrawn"}, p.State) {
			return term.WithExit(term.ExitRefused, fmt.Errorf("the proposal is %s, so nothing happens. If it is still wanted, propose it again", p.State))
		}
		return errorIfRefused(answer)
	}
}

// isProposalWithoutEffect reports whether the cluster has refused a command's proposal before anybody has signed. That
// has the exit code of one that fails afterwards.
func isProposalWithoutEffect(c *cobra.Command, err error) bool {
	act, proposes := actByCommand[c.Parent().Name()+" "+c.Name()]
	namesNothing := wire.ProblemName(err) == "not-found" && act != "retire-key" // which has its own checks
	return proposes && (namesNothing || wire.ProblemName(err) == "no-change")
}

// signsProposal reports whether a command has its operator sign the proposal that it returns. One that shows or rejects
// a proposal doesn't, nor does one that only passes on somebody's signature.
func signsProposal(c *cobra.Command) bool {
	signature, _ := c.Flags().GetString("signature") // most commands lack the flag
	return signature == "" && !slices.Contains([]string{"show", "reject"}, c.Name())
}

// errorIfRefused returns an error with the exit code for refusals if a proposal has failed, or an outcome is negative.
func errorIfRefused(answer any) error {
	if p, is := answer.(*wire.Proposal); is && p.State == "failed" {
		if p.Outcome == "conflict" && len(p.ApprovedBy) < p.Needed {
			return term.WithExit(term.ExitRefused, errors.New("the proposal has ended, "+
				"because another one about the same thing was carried out (see `strongroom proposal list`), "+
				"or a suspension that it lifts was repeated. If this one is still wanted, propose it again"))
		}
		return term.WithExit(term.ExitRefused, fmt.Errorf("it was approved, but could not be carried out: %s", p.Outcome))
	}
	a, ok := answer.(*wire.Answer)
	if !ok || a.Outcome == wire.Accepted || a.Outcome == wire.Done || a.Outcome == wire.Sent {
		return nil
	}
	return term.WithExit(term.ExitRefused, fmt.Errorf("the cluster refused the request: the outcome is %s", a.Outcome))
}
