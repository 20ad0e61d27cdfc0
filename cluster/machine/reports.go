package machine

import (
	"strongroom.internal/cluster/account"
)

// levelReports is the feature level from which the cluster records when each operator's key was last used, and which
// nodes write their backups off the nodes.
const levelReports = 9

// ReportCommand tells the cluster something that a node has seen, and that the status needs. It gives nobody a
// permission, and leaves no log entry. Exactly one pointer is set.
type ReportCommand struct {
	Time account.Time `cbor:"1,keyasint"`
	Node string       `cbor:"2,keyasint"`

	Session      *OperatorSession `cbor:"10,keyasint,omitempty"`
	BackupWriter *BackupWriter    `cbor:"11,keyasint,omitempty"`
	Connector    *ConnectorReport `cbor:"12,keyasint,omitempty"` // from LevelConnectors
}

// Encode serialises the command for the engine to replicate.
func (c *ReportCommand) Encode() []byte { return encode(aboutReport, c) }

func (c *ReportCommand) origin() (node string, at account.Time) { return c.Node, c.Time }

func (c *ReportCommand) check() error {
	if boolToInt(c.Session != nil)+boolToInt(c.BackupWriter != nil)+boolToInt(c.Connector != nil) != 1 {
		return errKind
	}
	if c.Connector != nil {
		return c.Connector.Validate()
	}
	return nil
}

// apply ignores a report that is false, or isn't news.
func (c *ReportCommand) apply(_ *Machine, tx Tx) (Applied, error) {
	isKnown, err := State{tx}.AtLeast(levelReports)
	if err != nil || !isKnown {
		return Applied{}, err
	}

	switch {
	case c.Session != nil:
		return Applied{}, c.Session.record(tx, c.Time)
	case c.BackupWriter != nil:
		return Applied{}, c.BackupWriter.record(tx, c.Node)
	case c.Connector != nil:
		return Applied{IsQuiet: true}, c.Connector.record(tx, c.Time)
	}
	return Applied{}, errKind
}
