package webauthn

import "math"

// readCBORMap reads the map that data begins with. It returns nil if there is none or it is malformed.
func readCBORMap(data []byte) (members map[any]any, rest []byte) {
	value, rest, _ := readCBORItem(data, 1)
	members, _ = value.(map[any]any)
	return members, rest
}

// readCBORItem reads one item of RFC 8949 as an int64, a []byte, a string or a map. All other items are skipped and nil.
// Tags and indefinite lengths are refused, as in CTAP2, but neither the shortest form nor an order is required. The keys
// of a map are integers or strings, and none comes twice.
func readCBORItem(data []byte, depth int) (value any, rest []byte, ok bool) {
	if len(data) == 0 || depth > maxDepth {
		return nil, nil, false
	}
	const unsigned, negative, binary, text, array, table, tag, simple = 0, 1, 2, 3, 4, 5, 6, 7
	major, n, rest := data[0]>>5, uint64(data[0]&31), data[1:]
	if n >= 24 {
		size := 1 << (n - 24)
		if size > 8 || size > len(rest) {
			return nil, nil, false
		}
		for n = 0; size > 0; size, rest = size-1, rest[1:] {
			n = n<<8 | uint64(rest[0])
		}
	}
	switch {
	case major == simple, major <= negative && n > math.MaxInt64:
		return nil, rest, true
	case major == unsigned:
		return int64(n), rest, true
	case major == negative:
		return -1 - int64(n), rest, true
	case major == tag, n > uint64(len(rest)):
		return nil, nil, false
	case major == binary:
		return rest[:n], rest[n:], true
	case major == text:
		return string(rest[:n]), rest[n:], true
	}
	members := map[any]any{}
	for range n {
		if value, rest, ok = readCBORItem(rest, depth+1); ok && major == table {
			_, isInteger := value.(int64)
			_, isText := value.(string)
			if !isInteger && !isText {
				return nil, nil, false
			}
			if _, twice := members[value]; twice {
				return nil, nil, false
			}
			members[value], rest, ok = readCBORItem(rest, depth+1)
		}
		if !ok {
			return nil, nil, false
		}
	}
	if major == array {
		return nil, rest, true
	}
	return members, rest, true
}
