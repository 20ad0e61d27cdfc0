package supervisor

import (
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"time"

	"strongroom.internal/api/typed"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/node/nodereport"
	"strongroom.internal/appliance/internal/node/recoverykey"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/text"
	"strongroom.internal/hsm/tpm"
)

// recoveryRecord is what the data partition has about the recovery key. The key itself is stored nowhere.
type recoveryRecord struct {
	ClusterID string                    `json:"cluster_id"`
	Recipient machine.RecoveryRecipient `json:"recipient"` // for which the key was made
	Code      string                    `json:"code"`      // of its slot
	Uses      uint32                    `json:"uses"`
}

// updateRecipient takes a newer recipient from the node's report. The node is unprivileged and may lie, so that
// needs the signature of the approval key, which root has stored during the pairing.
func (r *recoveryRecord) updateRecipient(report *nodereport.Report, approvalKeyPath string) error {
	if report == nil || !report.Recipient.IsNewerThan(&r.Recipient) {
		return nil
	}
	key, err := (&config.Config{Module: config.Module{ApprovalKey: approvalKeyPath}}).ApprovalKey()
	if err != nil {
		return err
	}
	pkix, err := x509.MarshalPKIXPublicKey(key)
	if err != nil {
		return err
	}

	isOwnCluster := r.ClusterID == "" || r.ClusterID == report.ClusterID
	if !isOwnCluster || !machine.Signed(pkix, report.Recipient.Text(report.ClusterID), report.Recipient.Approval) {
		return errors.New("the node names a public key for making recovery keys, " +
			"but this cluster's safe hasn't signed that key. Investigate the node")
	}
	r.ClusterID, r.Recipient, r.Code = report.ClusterID, report.Recipient, ""
	return nil
}

// recoveryState is what the supervisor has found out about the recovery slot since it started.
type recoveryState struct {
	hasSlot  bool // the header has the record's slot, and no earlier one
	err      error
	failedAt time.Time
}

// superviseRecoveryKey keeps one recovery slot, for the newest recipient, and tells the node about it.
func (s *supervisor) superviseRecoveryKey(report *nodereport.Report) error {
	state, wanted := &s.recovery, s.record.Recovery
	refusal := wanted.updateRecipient(report, approvalKeyFile)

	isDue := wanted.Recipient.Key != nil && (wanted.Code == "" || !state.hasSlot)
	if isDue && (state.err == nil || time.Since(state.failedAt) >= retryAfter) {
		state.err, state.failedAt = s.provideRecoverySlot(wanted), time.Now()
		state.hasSlot = state.err == nil
	}

	own := machine.NodeRecoveryKey{Node: s.record.NodeID, Uses: s.record.Recovery.Uses}
	if state.hasSlot {
		own.Recipient = s.record.Recovery.Recipient.Key
	}
	text, err := json.Marshal(own)
	if err == nil {
		_, err = writeIfChanged(nodereport.RecoveryKeyPath, string(text))
	}

	if err := errors.Join(refusal, state.err, err); err != nil {
		return fmt.Errorf("making a recovery key: %w", err)
	}
	if !state.hasSlot && report.IsReady() {
		return errors.New("this node has no recovery key yet. A ceremony gives it one, once all nodes are updated")
	}
	return nil
}

// provideRecoverySlot wipes the earlier slot last. So after a power cut at any point, the safe can open one of the two.
func (s *supervisor) provideRecoverySlot(wanted recoveryRecord) error {
	v := volume(findDataPartition())
	slots, err := v.listSlots()
	if err != nil {
		return err
	}

	isWanted := func(k keySlot) bool { return k.isForRecovery() && k.Node == s.record.NodeID && k.Code == wanted.Code }
	if findSlot(slots, isWanted).token == "" {
		earlier := findSlot(slots, keySlot.isForRecovery)
		if wanted.Code, err = v.addRecoverySlot(s.record.NodeID, wanted.Recipient.Key, earlier); err != nil {
			return err
		}
		log.Printf("made a recovery key for version %d of the wrapping key", wanted.Recipient.Version)
	}

	s.record.Recovery = wanted
	if err := s.record.write(); err != nil {
		return err
	}
	return v.wipeSlots(func(k keySlot) bool { return k.HasPIN && !isWanted(k) })
}

// addRecoverySlot makes a recovery key, and returns its code.
func (v volume) addRecoverySlot(node string, recipient []byte, replaces keySlot) (string, error) {
	chip, err := tpm.Dial(tpmDevice)
	if err != nil {
		return "", err
	}
	storageKey, err := provideStorageKey(chip)
	if err := errors.Join(err, chip.Close()); err != nil {
		return "", err
	}

	key, code, err := recoverykey.New(node, recipient)
	if err != nil {
		return "", err
	}
	defer key.Destroy()

	slot, err := v.addSlot(sealing{pin: key.Reveal(), storageKey: storageKey, replaces: replaces})
	if err != nil {
		return "", err
	}
	slot.Node, slot.Code = node, code.String()
	return slot.Code, v.writeLabel(slot)
}

var errNeedsNoKey = errors.New("the data partition needs no recovery key now")

// findRecoverySlot returns the slot of a locked node, if a recovery key can help now.
func (s *supervisor) findRecoverySlot() (keySlot, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.dataErr == nil || exists(dataDevice) {
		return keySlot{}, errNeedsNoKey
	}
	for _, cause := range []error{errNoSecureBoot, errAdditions, errOtherTPM, errOtherImageKey} {
		if errors.Is(s.dataErr, cause) {
			return keySlot{}, fmt.Errorf("no recovery key is taken, because %w", cause)
		}
	}

	slots, err := volume(findDataPartition()).listSlots()
	slot := findSlot(slots, keySlot.isForRecovery)
	if err == nil && slot.token == "" {
		err = errors.New("this node has no recovery key")
	}
	return slot, err
}

// recoverData opens the data with a recovery key, and goes on as after an ordinary boot.
func (s *supervisor) recoverData(slot keySlot, key typed.RecoveryKey) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	if err := s.data.unlockWithKey(slot, key); err != nil {
		return err
	}
	if s.load(); s.dataErr != nil {
		return s.dataErr
	}
	s.shown.Store(s.newScreen("starting"))
	return nil
}

// askRecoveryKey is the command "recover".
func (c *console) askRecoveryKey() error {
	slot, err := c.machine.findRecoverySlot()
	if err != nil {
		return err
	}
	// People copy the id into a shell, and the header may be forged.
	code, err := recoverykey.ParseCode(slot.Node, slot.Code)
	if err != nil || !plainID.MatchString(slot.Node) {
		return errors.New("the label of the recovery key in the disk's header is damaged")
	}

	c.setEcho(false)
	defer c.setEcho(true)
	fmt.Fprintf(c.out, "Go on only if you know why the data is locked: the node will trust Secure Boot\n"+
		"as it is set now. The safe's keepers get the key with:\n\n"+
		"  strongroom node recovery-key --safe FOLDER %s \\\n    %s\n\n", slot.Node, code)
	for {
		answer, err := c.ask("Recovery key (hidden; Enter cancels)")
		if err != nil || answer == "" {
			return errCancelled
		}

		switch key, err := typed.ParseRecoveryKey(answer); {
		case err != nil:
			fmt.Fprintln(c.out, "That has a typo: a recovery key has seven groups of four characters.")
		case !code.IsFor(key):
			fmt.Fprintln(c.out, "That is the key of another node, or an earlier key of this one.")
		default:
			defer key.Destroy()
			fmt.Fprintln(c.out, "Opening the data, and sealing it again.")
			return c.machine.recoverData(slot, key)
		}
	}
}

var plainID = text.NewPattern(`^\w[\w.-]{0,127}$`)
