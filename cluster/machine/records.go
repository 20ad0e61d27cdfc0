package machine

import (
	"fmt"

	"github.com/fxamacker/cbor/v2"

	"strongroom.internal/cluster/memo"
)

// The state's keys. An account's name follows a NUL, which no tenant's name may hold, so no two accounts share a key.
const (
	accountPrefix = "a/" // a/<tenant>\x00<account>
	policyPrefix  = "p/" // p/<tenant>
	memberPrefix  = "n/" // n/<node id>
	tokenPrefix   = "t/" // t/<SHA-256 of the token's secret>
	sealedPrefix  = "k/" // k/<key name>/<version>
	clusterRecord = "c/cluster"
	imageRecord   = "c/image"
	levelRecord   = "c/strict" // see State.Level
	clockRecord   = "c/clock"
	epochRecord   = "c/epoch"
	safesRecord   = "c/safes"
	custodyRecord = "c/custody"
	drillsRecord  = "c/drills"
	formerRecord  = "c/former"
	resumedRecord = "c/resumed"
	uptimeRecord  = "c/uptime"

	revocationRecord = "c/revocation"
	upgradedPrefix   = "c/upgraded/" // c/upgraded/<tenant>

	recipientRecord   = "c/recipient"
	recoveryKeyPrefix = "c/recovery-key/" // c/recovery-key/<node id>

	backupWriterPrefix = "c/backup-writer/" // c/backup-writer/<node id>
	connectorsPrefix   = "c/connectors/"    // c/connectors/<SPIFFE ID>
	keyUsePrefix       = "c/key-use/"       // c/key-use/<SHA-256 of an operator's key>

	tighteningsPrefix  = "c/tightenings/"  // c/tightenings/<tenant>
	erasuresPrefix     = "c/erasures/"     // c/erasures/<tenant>\x00<16 bits of the hash of a name>
	safeLabelPrefix    = "c/safe/"         // c/safe/<SHA-256 of the safe's key, PKIX DER>
	acknowledgedPrefix = "c/acknowledged/" // c/acknowledged/<SoftwareModule.Name>

	leaverPrefix = "l/" // l/<time><tenant>\x00<account>, of an account that is erased then
	sweepPrefix  = "m/" // m/<tenant>\x00<kind>
	namePrefix   = "f/"
	aliasPrefix  = namePrefix + "alias/"  // f/alias/<tenant>\x00<folded name>
	foldedPrefix = namePrefix + "folded/" // f/folded/<tenant>\x00<account>, the way back
	personPrefix = namePrefix + "person/" // f/person/<tenant>\x00<person's id>, the name of their account

	sessionsPrefix       = "s/own/" // s/own/<tenant>\x00<account>
	sessionErasurePrefix = "s/due/" // s/due/<time><tenant>\x00<account>

	applicationsPrefix = "s/applications/" // s/applications/<tenant>\x00<account>
	logoutIndexPrefix  = "s/logout-index/" // s/logout-index/<tenant>\x00<client>\x00<order><position>
	logoutPrefix       = "s/logout/"       // s/logout/<tenant>\x00<client>\x00<id>

	refusalsPrefix = "s/refusals/" // s/refusals/<time><tenant>\x00<account>, whose counted refusals are logged then

	historyPrefix       = "s/history/"
	originsPrefix       = historyPrefix + "own/"    // s/history/own/<tenant>\x00<account>
	originErasurePrefix = historyPrefix + "due/"    // s/history/due/<time><tenant>\x00<account>
	warnedPrefix        = historyPrefix + "warned/" // s/history/warned/<tenant>\x00<account>

	keptNamePrefix = namePrefix + "kept/" // f/kept/<tenant>\x00<time of the erasure><pseudonym>

	wrappingRecord = "w/wrapping"
	heldPrefix     = "w/held/"   // w/held/<node id>
	offerPrefix    = "w/offer/"  // w/offer/<node id>
	deliveryPrefix = "w/keys/"   // w/keys/<node id>
	resealedPrefix = "w/sealed/" // w/sealed/<key name>/<version>: what replaces k/<key name>/<version>

	rotationRecord   = "w/rotation"
	nextKeySetRecord = "w/next-set"
	keySetPrefix     = "w/set/"   // w/set/<version>
	rootReportPrefix = "w/roots/" // w/roots/<SPIFFE ID>

	rosterRecord   = "r/roster"
	proposalPrefix = "r/proposal/" // r/proposal/<id>
	spentPrefix    = "r/spent/"    // r/spent/<id>, of a proposal that was signed and is no longer kept
	orderPrefix    = "r/order/"    // r/order/<what the safe has to do>, a proposal
	clientPrefix   = "x/key/"      // x/key/<SHA-256 of the public key, PKIX DER>
	tenantPrefix   = "x/tenant/"   // x/tenant/<tenant>, of a tenant that is suspended

	outboxPrefix      = "o/"
	headPrefix        = outboxPrefix + "head/"    // o/head/<tenant>
	noticePrefix      = outboxPrefix + "notice/"  // o/notice/<tenant>\x00<number>
	pendingPrefix     = outboxPrefix + "pending/" // o/pending/<tenant>\x00<destination>/<number>
	webhookPrefix     = outboxPrefix + "webhook/" // o/webhook/<tenant>\x00<destination>
	noticeIndexPrefix = outboxPrefix + "own/"     // o/own/<tenant>\x00<length><account><key of a notice>

	intentRecord     = "g/intent"
	checkpointPrefix = "g/checkpoint/" // g/checkpoint/<tree>
	witnessesRecord  = "g/witnesses"
	retentionRecord  = "g/retention"
	archivePrefix    = "g/archived/" // g/archived/<tree>
	prunedPrefix     = "g/pruned/"   // g/pruned/<tree>
	deletionRecord   = "g/deletion"
	copiesPrefix     = "g/copies/" // g/copies/<tree>

	copyReportsRecord = "g/copy-reports"
	keepFromPrefix    = "g/keep-from/" // g/keep-from/<keeper's key, or "all">

	dayKeyPrefix = "h/key/"   // h/key/<day>/<node>
	priorPrefix  = "h/prior/" // h/prior/<day>/<tenant>\x00<account>
)

// The keys that every command about an account reads. Converting them for each read would allocate.
var (
	levelKey    = []byte(levelRecord)
	clockKey    = []byte(clockRecord)
	epochKey    = []byte(epochRecord)
	rotationKey = []byte(rotationRecord)
	wrappingKey = []byte(wrappingRecord)
)

// State reads the machine's records.
type State struct{ Reader }

var (
	encoder = must(cbor.CoreDetEncOptions().EncMode())
	decoder = must(cbor.DecOptions{
		DupMapKey:         cbor.DupMapKeyEnforcedAPF,
		IndefLength:       cbor.IndefLengthForbidden,
		ExtraReturnErrors: cbor.ExtraDecErrorUnknownField,
		MaxNestedLevels:   8,
	}.DecMode())
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// Encode encodes a record: deterministic CBOR (RFC 8949, Section 4.2.1). A type that can't be encoded is a defect, and
// panics.
func Encode(v any) []byte { return must(encoder.Marshal(v)) }

// Decode reads what Encode wrote. Unknown and repeated fields are errors.
func Decode(b []byte, v any) error { return decoder.Unmarshal(b, v) }

// decodeCached decodes a record that each command needs and that seldom changes. The callers share the value's slices, and
// must not change them.
func decodeCached[T any](decoded *memo.Memo[T], raw []byte) (T, error) {
	if value, found := decoded.Find(raw); found {
		return value, nil
	}
	var value T
	err := Decode(raw, &value)
	if err == nil {
		decoded.Keep(raw, value)
	}
	return value, err
}

// readRecord reads one record; found is false when there is none.
func readRecord[T any](reader Reader, key string) (value T, found bool, err error) {
	raw, err := reader.Get([]byte(key))
	if err != nil {
		return value, false, fmt.Errorf("reading %q: %w", key, err)
	}
	if raw == nil {
		return value, false, nil
	}
	if err := Decode(raw, &value); err != nil {
		return value, false, fmt.Errorf("decoding %q: %w", key, err)
	}
	return value, true, nil
}

// readOrZero reads one record; the zero value when there is none.
func readOrZero[T any](reader Reader, key string) (T, error) {
	value, _, err := readRecord[T](reader, key)
	return value, err
}

// scanRecords decodes every record under a prefix, in key order. It gives fn the rest of the key.
func scanRecords[T any](reader Reader, prefix string, fn func(rest string, value T)) error {
	return scanWhile(reader, prefix, nil, func(rest string, value T) bool { fn(rest, value); return true })
}

// scanWhile is scanRecords from a key on (nil: the first), until fn returns false.
func scanWhile[T any](reader Reader, prefix string, from []byte, fn func(rest string, value T) bool) error {
	var failed error
	err := reader.Scan([]byte(prefix), from, func(key, raw []byte) bool {
		var value T
		if err := Decode(raw, &value); err != nil {
			failed = fmt.Errorf("decoding %q: %w", key, err)
			return false
		}
		return fn(string(key[len(prefix):]), value)
	})
	if failed != nil {
		return failed
	}
	return err
}
