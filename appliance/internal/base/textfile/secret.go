package textfile

import (
	"bytes"

	"strongroom.internal/cluster/text"
)

const privateKey = "a private key"

// secretMarks are the texts with which secrets begin. Each pattern has a literal start, which makes the search fast.
var secretMarks = []struct {
	what    string
	pattern *text.Pattern
}{
	{privateKey, text.NewPattern(`-----BEGIN [A-Z0-9 ]*PRIVATE KEY`)},
	{privateKey, text.NewPattern(`---- BEGIN SSH2 ENCRYPTED PRIVATE KEY`)},
	{privateKey, text.NewPattern(`PuTTY-User-Key-File-`)},
	{privateKey, text.NewPattern(`AGE-SECRET-KEY-1`)},
	{privateKey, text.NewPattern(`PRIVATE\+KEY\+`)},              // of a log or a witness
	{privateKey, text.NewPattern(`"private_key": *"-----BEGIN`)}, // of a service account
	{"the secret of a webhook", text.NewPattern(`whsec_[A-Za-z0-9+/]{32}`)},
}

// SecretInValue names the kind of secret that an argument or a setting has, such as "a private key". It is empty if the value
// shows no sign of one.
func SecretInValue(value string) string {
	for _, mark := range secretMarks {
		if mark.pattern.MatchString(value) {
			return mark.what
		}
	}
	return ""
}

// SecretInFile names the kind of secret that a file holds, such as "a private key", or returns "". It looks only at the
// start of each line, because an export may have a key in a field that nobody reads.
func SecretInFile(content []byte) string {
	for _, mark := range secretMarks {
		for _, at := range mark.pattern.FindAllIndex(content, -1) {
			before := bytes.TrimRight(content[:at[0]], " \t")
			if len(before) == 0 || before[len(before)-1] == '\n' {
				return mark.what
			}
		}
	}
	return ""
}
