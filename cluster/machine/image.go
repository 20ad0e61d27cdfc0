package machine

import (
	"errors"
	"fmt"
	"regexp"
	"slices"

	"strongroom.internal/cluster/account"
)

// levelImages is the feature level from which operators can approve an image.
const levelImages = 6

// Image is an update for nodes that boot the appliance's image.
type Image struct {
	// Version is the time of its build, in UTC, such as 20270131.093000. So versions can be compared as strings.
	Version string `cbor:"1,keyasint"`
	Folder  string `cbor:"2,keyasint"` // the URL below which its two files are
	Kernel  string `cbor:"3,keyasint"` // SHA-256 of the unified kernel image, in hexadecimal digits
	Root    string `cbor:"4,keyasint"` // SHA-256 of the root file system
}

var (
	imageVersionPattern = regexp.MustCompile(`^[0-9]{8}\.[0-9]{6}$`)
	imageFolderPattern  = regexp.MustCompile(`^https?://[\w.:\[\]-]{1,255}(/[\w.~%+/-]{0,255})?$`)
	imageHashPattern    = regexp.MustCompile(`^[0-9a-f]{64}$`)
)

// Validate reports what is wrong with the image's description.
func (i Image) Validate() error {
	switch {
	case !imageVersionPattern.MatchString(i.Version):
		return errors.New("the version must be the time of the build, such as 20270131.093000")
	case !imageFolderPattern.MatchString(i.Folder):
		return errors.New("the folder must be an http or https URL without a password or a query, with a path of at most 256 characters")
	case !imageHashPattern.MatchString(i.Kernel) || !imageHashPattern.MatchString(i.Root):
		return errors.New("each SHA-256 must have 64 hexadecimal digits in lower case")
	}
	return nil
}

// Lines describes the image in the text that operators sign.
func (i Image) Lines() []string {
	return []string{"image: " + i.Version, "from: " + quoteASCII(i.Folder), "kernel: SHA-256 " + i.Kernel, "root: SHA-256 " + i.Root}
}

// ApprovedImage is the image that nodes install. If Image is zero, there is none.
type ApprovedImage struct {
	Image Image `cbor:"1,keyasint"`
	// At is the time of the approval, which distinguishes two approvals of one image. A node that has fallen back tries
	// again only after another approval.
	At account.Time `cbor:"2,keyasint"`
	// Changes counts approvals and cancellations.
	Changes uint64 `cbor:"3,keyasint,omitempty"`
}

// cancelled returns the record that replaces this one when the approval is cancelled.
func (a ApprovedImage) cancelled() ApprovedImage { return ApprovedImage{Changes: a.Changes + 1} }

// ApprovedImage returns the appliance image that operators have most recently approved for nodes to install.
func (s State) ApprovedImage() (ApprovedImage, error) {
	return readOrZero[ApprovedImage](s, imageRecord)
}

// SetImage replaces the approved image.
type SetImage struct {
	Image *Image `cbor:"1,keyasint,omitempty"` // nil cancels the update
}

func (q *SetImage) changedRecord() string { return imageRecord }

func (q *SetImage) onlyRestricts(State) (bool, error) { return q.Image == nil, nil }

func (q *SetImage) check(string) error {
	if q.Image == nil {
		return nil
	}
	return q.Image.Validate()
}

// textLines describes the act for operators to sign, and ties an approval to the epoch and the number of earlier
// changes. Otherwise, a node could keep the operators' signatures, and use them after a cancellation or a restore.
func (q *SetImage) textLines(state State) ([]string, error) {
	old, err := state.ApprovedImage()
	if err != nil || q.Image == nil {
		return []string{"act: cancel-image", "image: " + old.Image.Version}, err
	}
	epoch, err := state.Epoch()
	follows := fmt.Sprintf("follows: %d approvals and cancellations, in epoch %d", old.Changes, max(epoch.Number, 1))
	return slices.Concat([]string{"act: approve-image"}, q.Image.Lines(), []string{follows}), err
}

func (q *SetImage) decide(tx Tx, now account.Time) (decision, error) {
	result := decision{entryDraft: entryDraft{operation: "approve-image"}, outcome: account.RefusedByPolicy}
	if known, err := (State{tx}).AtLeast(levelImages); err != nil || !known || q.check("") != nil {
		return result, err
	}
	old, err := State{tx}.ApprovedImage()
	if err != nil {
		return result, err
	}
	result.outcome = account.Done
	if q.Image == nil {
		result.entryDraft = entryDraft{operation: "cancel-image", subject: old.Image.Version}
		result.write = func() { tx.Set([]byte(imageRecord), Encode(old.cancelled())) }
		return result, nil
	}
	result.subject, result.detail = q.Image.Version,
		fmt.Sprintf("kernel sha256 %s, root sha256 %s", q.Image.Kernel, q.Image.Root)
	result.write = func() {
		tx.Set([]byte(imageRecord), Encode(ApprovedImage{Image: *q.Image, At: now, Changes: old.Changes + 1}))
	}
	return result, nil
}
