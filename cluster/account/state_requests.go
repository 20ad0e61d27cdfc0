package account

import (
	"encoding/binary"
	"errors"
)

// Request records the answer to a request, for idempotency. A retry of the request gets the same answer, doesn't count
// towards the lockout, and writes no log entry.
type Request struct {
	ID          RequestID
	Operation   uint8
	Fingerprint uint64 // see Command.fingerprint
	Outcome     Outcome
	Assurance   Assurance // none in answers that an earlier release remembered
	Credential  string
	Entry       int64
	Time        Time
}

// Requests are the requests that an account remembers, oldest first. In a state's CBOR they are one byte string,
// because every attempt reads all of them. It has for each request: ID; Operation; Outcome, with Assurance in the two
// highest bits of its byte; Fingerprint, Entry and Time as eight bytes each, high byte first; the length of Credential
// in one byte, and Credential.
type Requests []Request

const requestSize = 16 + 1 + 1 + 8 + 8 + 8 + 1 // without the credential

// MarshalBinary encodes the remembered requests as one byte string, in the format that Requests describes. It can't
// fail.
func (r Requests) MarshalBinary() ([]byte, error) {
	raw := make([]byte, 0, len(r)*(requestSize+16))
	for i := range r {
		request := &r[i]
		raw = append(raw, request.ID[:]...)
		raw = append(raw, request.Operation, byte(request.Assurance)<<6|byte(request.Outcome))
		raw = binary.BigEndian.AppendUint64(raw, request.Fingerprint)
		raw = binary.BigEndian.AppendUint64(raw, uint64(request.Entry))
		raw = binary.BigEndian.AppendUint64(raw, uint64(request.Time))
		raw = append(raw, byte(len(request.Credential)))
		raw = append(raw, request.Credential...)
	}
	return raw, nil
}

// UnmarshalBinary accepts exactly what MarshalBinary makes of at most MaxRequests requests.
func (r *Requests) UnmarshalBinary(raw []byte) error {
	*r = nil
	if len(raw) == 0 {
		return nil
	}

	text := string(raw) // all credentials are parts of it
	requests := make(Requests, 0, min(len(raw)/requestSize, MaxRequests))
	for at := 0; at < len(raw); {
		if len(raw)-at < requestSize || len(requests) == MaxRequests {
			return errors.New("the account's stored list of recent requests is too long or truncated")
		}

		fixed := raw[at : at+requestSize]
		request := Request{
			ID: RequestID(fixed[:16]), Operation: fixed[16], Outcome: Outcome(fixed[17] & 0x3f),
			Assurance:   Assurance(fixed[17] >> 6),
			Fingerprint: binary.BigEndian.Uint64(fixed[18:]),
			Entry:       int64(binary.BigEndian.Uint64(fixed[26:])), Time: Time(binary.BigEndian.Uint64(fixed[34:])),
		}
		at += requestSize
		length := int(fixed[42])
		if len(raw)-at < length || length > MaxChannel {
			return errors.New("a credential in the account's stored list of recent requests is too long or truncated")
		}

		request.Credential = text[at : at+length]
		at += length
		requests = append(requests, request)
	}

	*r = requests
	return nil
}

// Answered reports whether the id was used for this account recently. Then no code has to be compared: the command gets
// the same answer again, or is a Conflict.
func (s *State) Answered(id RequestID, now Time) bool { return s.findRequest(id, now) != nil }

// Removed reports whether the request with this id is remembered as having succeeded for this credential. The caller
// uses it to recognise the retry of a removal.
func (s *State) Removed(id RequestID, credential string, now Time) bool {
	request := s.findRequest(id, now)
	return request != nil && request.Outcome == Done && request.Credential == credential
}

// findRequest finds a request that is remembered; nil: there is none, or the id is zero.
func (s *State) findRequest(id RequestID, now Time) *Request {
	if s == nil || id == (RequestID{}) {
		return nil
	}
	now = max(now, s.Time)
	for i := range s.Requests {
		if request := &s.Requests[i]; request.ID == id && request.isRecent(now) {
			return request
		}
	}
	return nil
}

func (r *Request) isRecent(now Time) bool { return now-r.Time < RequestLife }
