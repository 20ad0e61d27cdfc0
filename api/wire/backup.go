package wire

import "encoding/base64"

// BackupQuery says which part of the audit log a backup contains.
type BackupQuery struct {
	// Index of the first log entry in the backup. Default: 0, for the whole log. To leave out what an earlier backup has,
	// give the index at which that one ends. Then both are needed to restore.
	From int64 `json:"from,omitzero" minimum:"0"`
	// For a drill: have the node's schedule make a backup now, and get it from the backup place, with the earlier files that
	// it follows. Only `strongroom backup verify --safe` reads that response.
	Scheduled bool `json:"scheduled,omitzero"`
}

// ContentDigest is the header of RFC 9530.
const ContentDigest = "Content-Digest"

// Digest is the value of ContentDigest for a SHA-256.
func Digest(sum []byte) string { return "sha-256=:" + base64.StdEncoding.EncodeToString(sum) + ":" }
