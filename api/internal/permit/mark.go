package permit

import (
	"encoding/binary"
	"errors"
	"strings"

	"strongroom.internal/cluster/account"
)

// markPrefix begins each mark. A mark has no MAC, because whoever could change it could also clear it.
const markPrefix = "mark."

// ErrMark means that a text isn't a mark.
var ErrMark = errors.New("not a mark")

// WriteMark returns a mark's text: the prefix and, in base64url, its fields in their order, high byte first.
func WriteMark(mark account.Mark) string {
	raw, err := binary.Append(nil, binary.BigEndian, mark)
	if err != nil {
		panic(err) // all its fields have a fixed size
	}
	return markPrefix + encoding.EncodeToString(raw)
}

// ReadMark is the reverse of WriteMark. An empty text is a new user's mark.
func ReadMark(text string) (mark account.Mark, _ error) {
	if text == "" {
		return mark, nil
	}

	raw, err := encoding.DecodeString(strings.TrimPrefix(text, markPrefix))
	if err != nil {
		return account.Mark{}, ErrMark
	}
	if _, err := binary.Decode(raw, binary.BigEndian, &mark); err != nil {
		return account.Mark{}, ErrMark
	}
	if WriteMark(mark) != text {
		return account.Mark{}, ErrMark
	}
	return mark, nil
}
