package account

import (
	"bytes"
	"strings"
	"testing"
)

// numberKeys would be MACs of a module.
var numberKeys = [][]byte{bytes.Repeat([]byte{1}, MACSize), bytes.Repeat([]byte{2}, MACSize)}

func TestNumbersAreSealed(t *testing.T) {
	other := [][]byte{numberKeys[1], numberKeys[0]}
	for _, number := range []string{"+14155550101", "+4930123456789", "+123456789012345", "+1234567"} {
		sealed := SealNumber(numberKeys, number)
		if !isValidStoredNumber(sealed) || len(sealed) != len(SealNumber(numberKeys, "+14155550101")) ||
			!strings.HasSuffix(sealed, number[len(number)-2:]) {
			t.Errorf("%s is sealed as %s", number, sealed)
		}
		if got, err := OpenNumber(numberKeys, sealed); err != nil || got != number {
			t.Errorf("%s is opened as %s, %v", number, got, err)
		}
		if SealNumber(numberKeys, number) != sealed || SealNumber(other, number) == sealed {
			t.Errorf("%s: an account has one text for a number, and another account another", number)
		}
		for _, damaged := range []string{"", number, sealed[1:], strings.Replace(sealed, "~", "~A", 1)[:len(sealed)], "~" + strings.Repeat("!", len(sealed)-1)} {
			if got, err := OpenNumber(numberKeys, damaged); err == nil {
				t.Errorf("%q is opened as %s", damaged, got)
			}
		}
		if got, err := OpenNumber(other, sealed); err == nil {
			t.Errorf("another account opens %s", got)
		}
	}
}

// Stored numbers and the messages behind their keys never change: see state_phone_number.go.
func TestSealedNumbersNeverChange(t *testing.T) {
	const want = "~ZVUF6_zLlD3k7u3At4Vmvnvhv34Jmy7eur-5ThsTxiFa7vWg5ywoL11fWmc01"
	if got := SealNumber(numberKeys, "+14155550101"); got != want {
		t.Errorf("a number is sealed as %s", got)
	}
	for i, got := range NumberMessages("acme", "ann") { // each part after its length in four bytes
		want := "\x00\x00\x00\x1astrongroom/phone-number/v1\x00\x00\x00\x04acme\x00\x00\x00\x03ann\x00\x00\x00\x01" + "12"[i:i+1]
		if string(got) != want {
			t.Errorf("key %d is a MAC of %q", i+1, got)
		}
	}
}

// A sealed number does all that one in clear does.
func TestSealedPhones(t *testing.T) {
	w := holder(t, "phone")
	number := SealNumber(numberKeys, "+14155550101")
	w.phone("p1", number)
	if r := w.want(Exists, w.addPhone("p9", number)); r.Credential != "p1" {
		t.Errorf("the number again: %+v", r)
	}
	if n := w.last(); n.Masked != "•••• •• 01" {
		t.Errorf("the front-end is told %+v", n)
	}
}

// Numbers of an earlier release are sealed once, and nothing else changes: not even the time until the next code.
func TestNumbersInClearAreSealed(t *testing.T) {
	w := holder(t, "phone")
	w.phone("p1", "+14155550101")
	w.want(Done, w.addPhone("p2", "+14155550102"))
	w.want(Done, w.sendPhone("p2"))
	c := w.command()
	c.SealPhones = &SealPhones{Keys: numberKeys}
	w.want(Done, c)
	w.want(TooSoon, w.sendPhone("p2"))
	if bytes.Contains(EncodeState(w.state), []byte("415555")) || w.state.HasClearNumbers() {
		t.Error("the state has a number in clear")
	}
	for id, want := range map[string]string{"p1": "+14155550101", "p2": "+14155550102"} {
		if got, err := OpenNumber(numberKeys, w.state.Phone(id).Number); err != nil || got != want {
			t.Errorf("%s is %s, %v; want %s", id, got, err, want)
		}
	}
	again := w.command()
	again.SealPhones = &SealPhones{Keys: [][]byte{numberKeys[1], numberKeys[0]}}
	w.want(NotFound, again)
}
