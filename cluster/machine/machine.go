package machine

import (
	"errors"
	"fmt"
	"slices"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/memo"
)

// Machine is the replicated state machine: it checks and applies commands. Its hooks wake the node's background tasks.
// They have no effect on decisions, and must not block.
type Machine struct {
	// Changed, when set, is told of every account that may have lost credentials, so that the node's module can drop
	// their seeds.
	Changed func(tenant, account string)
	// LogChanged, when set, is told when there is something new to sign, or a new checkpoint.
	LogChanged func()
	// CheckpointSigned, when set, is given a tree's newest checkpoint after each signature of a node.
	CheckpointSigned func(Checkpoint)
	// Cosigned, when set, is given each cosignature of a witness, also for an older checkpoint. It isn't verified.
	Cosigned func(Cosign)
	// Noticed, when set, is told of every account about which there are new notices.
	Noticed func(tenant, account string)
	// Committed, if set, is called once readers of the state can see the changes that the other hooks have announced.
	Committed func()

	// decoded has the commands that were checked and not yet applied: decoding them again would cost 3 % of the CPU time.
	decoded memo.Memo[checkedCommand]
}

// AfterCommit runs the hook Committed. The engine calls it.
func (m *Machine) AfterCommit() {
	if m.Committed != nil {
		m.Committed()
	}
}

// callHook calls a hook, if it is set.
func callHook(hook func(tenant, account string), tenant, name string) {
	if hook != nil {
		hook(tenant, name)
	}
}

// Values of an encoded command's first byte, which says what the command is about.
const (
	aboutAccount byte = 'a'
	aboutCluster byte = 'e'
	aboutLog     byte = 'l'
	aboutNotices byte = 'n'
	aboutLogouts byte = 'o'
	aboutReport  byte = 'r'
)

// command is a decoded command of any type: about an account, the cluster, the log, notices, logouts or a report.
type command interface {
	// origin is the node that made the command, and when.
	origin() (node string, at account.Time)
	// check returns an error if the command is malformed. It refuses everything that would make apply fail or panic.
	check() error
	apply(machine *Machine, tx Tx) (Applied, error)
}

func decode(encoded []byte) (command, error) {
	if len(encoded) == 0 {
		return nil, errors.New("can't decode an empty command")
	}
	about, rest := encoded[0], encoded[1:]
	var cmd command
	var err error
	switch about {
	case aboutAccount:
		var accountCmd *account.Command
		accountCmd, err = account.DecodeCommand(rest)
		cmd = (*accountCommand)(accountCmd)
	case aboutCluster:
		cmd = &Command{}
		err = Decode(rest, cmd)
	case aboutNotices:
		cmd = &NoticeCommand{}
		err = Decode(rest, cmd)
	case aboutLogouts:
		cmd = &LogoutCommand{}
		err = Decode(rest, cmd)
	case aboutReport:
		cmd = &ReportCommand{}
		err = Decode(rest, cmd)
	case aboutLog:
		cmd = &LogCommand{}
		err = Decode(rest, cmd)
	default:
		return nil, fmt.Errorf("can't decode a command of unknown kind %#x", about)
	}
	if err != nil {
		return nil, fmt.Errorf("decoding a command of kind %q: %w", about, err)
	}
	return cmd, nil
}

// Apply decides one committed command.
func (m *Machine) Apply(tx Tx, command []byte) (Applied, error) {
	checked, found := m.decoded.Take(command)
	if !found {
		var err error
		if checked.command, err = decode(command); err != nil {
			return Applied{}, err
		}
	}
	applied, err := checked.apply(m, tx)
	if err != nil {
		return Applied{}, err
	}
	if err := noteRevocation(tx, &applied); err != nil {
		return Applied{}, err
	}

	applied.Entries, err = State{tx}.splitLongDetails(applied.Entries)
	return applied, err
}

// maxCommandAge and maxCommandLead are how far a command's time may be from the leader's, in milliseconds. Clocks differ by a second
// at most, and a command may wait for a leader. One that is dated ahead moves the time of its account, and the right codes
// of other nodes must still count.
const (
	maxCommandAge  account.Time = 10_000
	maxCommandLead              = account.MaxLag - 2_000
)

// Check returns an error if a command must not be committed; now is in Unix milliseconds. The sender must be the node
// that the command names, and the command's time must be close to now, because times in the state never run backwards.
// sender is empty for this node's own commands and for entries of the leader's log. Those may name any node, and may be
// old.
//
// Never refuse here what an earlier release has committed: a node that is behind couldn't catch up.
func (m *Machine) Check(command []byte, sender string, now int64) error {
	checked, found := m.decoded.Find(command)
	if !found {
		var err error
		if checked.command, err = decode(command); err != nil {
			return err
		}
		checked.node, checked.at = checked.origin()
	}

	if sender != "" && checked.node != sender {
		return fmt.Errorf("the command names node %q, but node %q sent it", checked.node, sender)
	}
	if sender != "" && isLeaderOnly(checked.command) {
		return fmt.Errorf("only the leader may propose this command, but node %q sent it", sender)
	}
	if sender != "" && checked.at < account.Time(now)-maxCommandAge || checked.at > account.Time(now)+maxCommandLead {
		return fmt.Errorf("the command's time is %s, but the current time is %s",
			rfc3339(checked.at), rfc3339(account.Time(now)))
	}
	if found {
		return nil
	}
	if err := checked.check(); err != nil {
		return err
	}
	m.decoded.Keep(command, checked)
	return nil
}

// isLeaderOnly reports whether only the leader may propose the command. Otherwise, another node could suppress the
// notices about its own actions, keep an approved node from joining, stop a node that isn't upgraded yet, or invent an
// outage.
func isLeaderOnly(cmd command) bool {
	if clusterCmd, ok := cmd.(*Command); ok {
		return clusterCmd.Join != nil || clusterCmd.Raise != nil || clusterCmd.SweepStep != nil
	}
	if logCmd, ok := cmd.(*LogCommand); ok {
		return logCmd.Timestamp != nil
	}
	_, ok := cmd.(*NoticeCommand)
	return ok
}

// checkedCommand is a decoded command that has passed Check. It has a copy of the command's origin, so that Check
// needn't read the command while Apply uses it.
type checkedCommand struct {
	command
	node string
	at   account.Time
}

// EncodeAccount serialises an account's command for the engine to replicate.
func EncodeAccount(cmd *account.Command) []byte {
	return slices.Insert(account.EncodeCommand(cmd), 0, aboutAccount)
}

// encode serialises a command, after the byte that says what it is about.
func encode(about byte, cmd any) []byte { return append([]byte{about}, Encode(cmd)...) }
