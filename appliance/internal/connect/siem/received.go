package siem

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"io"
	"math"
	"slices"
	"time"
	"unique"
)

// Received are the events that a SIEM has. Each takes about 100 bytes of memory.
type Received struct {
	First, Last int64   // the lowest and the highest index
	Events      int     // without repetitions
	Skipped     int     // lines without an event
	Malformed   []int64 // numbers of the lines that a SIEM may take for events, though no connector writes them so

	// Unmarked are the indexes of denials that Take has found only as connectors up to release 1.8 send them: without
	// the member denial. Somebody who hides a denial can imitate that, so they aren't known to be unchanged.
	Unmarked []int64

	events map[position]eventSummary
}

type eventSummary struct {
	digest digest
	time   int64 // Unix milliseconds; 0 if it can't be read

	denial unique.Handle[string] // noDenialMember if the event's connector didn't know that member
}

var noDenialMember unique.Handle[string]

// formerDenialDescription is how a connector of release 1.8 describes a denial. Earlier ones send no description.
const formerDenialDescription = "Deny a sign-in on a trusted device. Done."

func (e Event) summarise() eventSummary {
	at, _ := time.Parse(time.RFC3339, e.Time)
	s := eventSummary{digest: e.digest(), time: max(0, at.UnixMilli())}

	mayBeOld := e.Denial == "" && (e.Description == "" || e.Description == formerDenialDescription)
	if !mayBeOld {
		s.denial = unique.Make(e.Denial)
	}
	return s
}

// merge combines two copies of one event, which connectors of different releases may have sent.
func (s eventSummary) merge(other eventSummary) eventSummary {
	s.denial = cmp.Or(s.denial, other.denial)
	if s.digest != other.digest || other.denial != noDenialMember && other.denial != s.denial {
		s.digest = digest{}
	}
	return s
}

// digest stands for an event, however its JSON is written. Zero: two events with one name were different.
type digest [sha256.Size]byte

func (e Event) digest() digest {
	e.Kind, e.Description = "", "" // another release has sent other words, or none
	e.Denial = ""                  // it is compared by itself
	text := jsontext.Value(e.JSON())
	_ = text.Format(jsontext.ReorderRawObjects(true), jsontext.PreserveRawStrings(false)) // it is valid
	return sha256.Sum256(text)
}

const maxLine = 1 << 20

// Read reads one event from each line, in any order. There may be text before it, such as the header of syslog, and the
// SIEM may have added members or sorted them.
func Read(from io.Reader) (*Received, error) {
	r := &Received{First: math.MaxInt64, events: map[position]eventSummary{}}
	lines := bufio.NewScanner(from)
	lines.Buffer(nil, maxLine)
	for number := int64(1); lines.Scan(); number++ {
		var e Event
		start := bytes.IndexByte(lines.Bytes(), '{')
		if start < 0 || json.Unmarshal(lines.Bytes()[start:], &e) != nil || e.Origin == "" || e.Index < 0 {
			if start >= 0 && looksLikeEvent(lines.Bytes()[start:]) {
				r.Malformed = append(r.Malformed, number)
			} else {
				r.Skipped++
			}
			continue
		}

		name, s := position{unique.Make(e.Origin).Value(), e.Index}, e.summarise()
		if other, twice := r.events[name]; twice {
			s = s.merge(other)
		}
		r.events[name], r.First, r.Last = s, min(r.First, e.Index), max(r.Last, e.Index)
	}
	r.Events = len(r.events)
	return r, lines.Err()
}

// looksLikeEvent parses as leniently as a SIEM may. Half a line is no event.
func looksLikeEvent(text []byte) bool {
	var e struct {
		Entry jsontext.Value `json:"entry"`
	}
	d := jsontext.NewDecoder(bytes.NewReader(text), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	return json.UnmarshalDecode(d, &e) == nil && e.Entry != nil
}

// Excuse removes the events that are outside the compared range, and counts them. outside gets times in Unix milliseconds.
func (r *Received) Excuse(outside func(index, time int64) bool) (count int) {
	for name, s := range r.events {
		if s.time != 0 && outside(name.Index, s.time) {
			delete(r.events, name)
			count++
		}
	}
	return count
}

// Take compares an event of the log with what the SIEM has, and removes it from r.
func (r *Received) Take(e Event) (found, same bool) {
	name := position{e.Origin, e.Index}
	s, found := r.events[name]
	delete(r.events, name)

	switch {
	case s.digest != e.digest():
		return found, false
	case s.denial != noDenialMember:
		return true, s.denial.Value() == e.Denial
	case e.Denial != "":
		r.Unmarked = append(r.Unmarked, e.Index)
	}
	return true, true
}

// Rest returns the sorted indexes of the events that neither Take nor Excuse has removed.
func (r *Received) Rest() (indexes []int64) {
	for name := range r.events {
		indexes = append(indexes, name.Index)
	}
	slices.Sort(indexes)
	return indexes
}
