// Package pace spaces the signatures that a node makes again and again, so that they leave a slow module time for codes.
// A TPM takes up to 0.2 s for one signature.
package pace

import "time"

const (
	// slowdown keeps each job that signs to a tenth of the module's time.
	slowdown = 10
	// MaxInterval bounds how old the last signature gets, also after a module has stalled.
	MaxInterval = 5 * time.Second
)

// Interval returns the time from one round of signatures to the next. A round on a fast module repeats at the usual interval.
func Interval(usual, signingTook time.Duration) time.Duration {
	return max(usual, min(slowdown*signingTook, MaxInterval))
}

const (
	// receiptSlowdown keeps the checkpoints that receipts ask for to a quarter of a busy module's time.
	receiptSlowdown = 4
	// maxReceiptInterval leaves time to sign within the three seconds for which an answer waits for its receipt.
	maxReceiptInterval = 1500 * time.Millisecond
)

// ReceiptInterval returns the least time between two checkpoints on a busy module, if somebody waits for the second.
func ReceiptInterval(signingTook time.Duration) time.Duration {
	return min(receiptSlowdown*signingTook, maxReceiptInterval)
}
