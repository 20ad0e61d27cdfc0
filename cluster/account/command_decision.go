package account

import "strongroom.internal/cluster/audit"

// Decision holds all effects of a command: its result, the new state, log entries and notices.
type Decision struct {
	Result Result
	// Next is the account's new state; nil: the state stays as it is. It shares byte slices with the old state. Never
	// write to either.
	Next *State
	// Erase says that the record is to be deleted.
	Erase bool
	// Entry is the log entry; nil: there is none. SetEntry fills in its index.
	Entry *audit.Entry
	// Also are the entries that follow it, for other keys that the command uses.
	Also []*audit.Entry
	// Notices are stored in the same step, in this order, until they are delivered.
	Notices []Notice

	// Sessions is the account's new list of sessions, or nil if it is unchanged. FormerSessionErasure is the
	// ErasureTime of the old list.
	Sessions             *Sessions
	FormerSessionErasure Time
	openedSessions       int // how many sessions at the end of Sessions.List this command has opened

	// Applications is the effect on the sessions of applications, or nil if there is none. UpdateApplications sets it.
	Applications *ApplicationChange

	// FormerRefusalsDue is the RefusalsDue of the old state. RecordSignIn sets it.
	FormerRefusalsDue Time
	refusingRule      string // the access rule that has refused the command
	refusedProver     string // the credential or channel of the right proof that this rule has refused

	// Origin is to be added to the account's Origins, unless it is zero.
	Origin SignInOrigin
	// ChangesWarnedIndex is true if the account has got its first warning, or has lost its last.
	ChangesWarnedIndex bool

	// Keeps is true if the front-end's sealed settings in Protect.Prior must be stored.
	Keeps bool

	creationEntry *audit.Entry // comes before Entry: the command has created the account too

	addedRequest   bool // the last of Next.Requests is this command's
	startedRefused bool // Next.Refused is about this entry
	addedRepeat    bool // Next.Channels.Repeat is about this entry

	wrongText []byte // the MAC that this command has added to Next.WrongTexts
}

// Result is the answer to a command, as it is returned to the caller.
type Result struct {
	Outcome    Outcome   `cbor:"1,keyasint"`
	RetryAt    Time      `cbor:"2,keyasint,omitempty"` // when to try again; 0: waiting doesn't help
	Credential string    `cbor:"3,keyasint,omitempty"` // the one that was accepted, enrolled or removed
	Replayed   bool      `cbor:"4,keyasint,omitempty"` // the answer of an earlier request with the same id
	Assurance  Assurance `cbor:"6,keyasint,omitempty"` // of an attempt that was Accepted
	Entry      int64     `cbor:"5,keyasint"`           // index of its log entry, or of the first request's if Replayed
	Renamed    bool      `cbor:"9,keyasint,omitempty"` // Person.Renamed, with a proof that was right
}

// Entries are all log entries, in order.
func (d *Decision) Entries() []*audit.Entry {
	if d.Entry == nil {
		return nil
	}
	if d.creationEntry != nil {
		return append([]*audit.Entry{d.creationEntry, d.Entry}, d.Also...)
	}
	return append([]*audit.Entry{d.Entry}, d.Also...)
}

// SetEntry takes the log index that the engine gave to the first of Entries. It writes the index of the command's main
// entry into that entry, into the result, and wherever the new state refers to the entry. Call it before Next and
// Result are encoded. It does nothing if the decision has no entry.
func (d *Decision) SetEntry(index int64) {
	if d.Entry == nil {
		return
	}

	if d.creationEntry != nil {
		index++
	}
	d.Entry.Index = index
	d.Result.Entry = index
	if d.addedRequest {
		d.Next.Requests[len(d.Next.Requests)-1].Entry = index
	}

	for i := range d.openedSessions {
		d.Sessions.List[len(d.Sessions.List)-1-i].Entry = index
	}
	if d.startedRefused {
		d.Next.Refused.Entry = index
	}
	if d.wrongText != nil {
		// It is forgotten already if the command has also removed an expired seed.
		if i := d.Next.wrongTextIndex(d.wrongText); i >= 0 {
			d.Next.WrongTexts[i].Entry = index
		}
	}
	if d.addedRepeat {
		d.Next.Channels.RepeatEntry = index
	}
}

// Names of log entries that several kinds write, or that follow another entry. They are signed: never change one.
const (
	opEnrolDevice     = "enrol-device"
	opSignCertificate = "sign-device-certificate"
	opSignToken       = "sign-browser-token"
	opMakeCode        = "make-code"
	opMakeLink        = "make-link"
	opMakeGrant       = "make-grant"
	opOpenPrior       = "open-earlier-settings"
	opProtect         = "turn-on-protection"
	opTurnOnTwoStep   = "turn-on-two-step"
	opEndTwoStep      = "turn-off-two-step"
	opCancelRecovery  = "cancel-recovery"
	opCancelRemoval   = "cancel-removal"
)

// Keys of the cluster, as log entries name them: hsm.KeyCode, hsm.KeyPepper, the nodes' keys of each day, to which
// earlier settings are sealed, and hsm.KeyDeviceTrust.
const (
	CodeKey        = "code"
	PepperKey      = "pepper"
	PriorKey       = "prior"
	deviceTrustKey = "device-trust"
)
