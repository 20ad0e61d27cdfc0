package webauthn

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/sha256"
	"math/big"
	"slices"
)

// Algorithm is the number of a signature algorithm in COSE.
type Algorithm int

// The algorithms that are accepted.
const (
	ES256   Algorithm = -7
	Ed25519 Algorithm = -8
	RS256   Algorithm = -257
)

const minModulusBits, maxModulusBits, rsaExponent = 2048, 4096, 65537

// Key is a public key. Each key has one encoding:
//
//	ES256    an uncompressed point of P-256, 65 bytes
//	Ed25519  32 bytes: a point on the curve, with y reduced, whose order is more than 8
//	RS256    an odd modulus of 2048 to 4096 bits without leading zeros; the exponent is 65537
type Key struct {
	Algorithm Algorithm
	Public    []byte
}

// parseCOSEKey reads a COSE key (RFC 9053, RFC 8230). Other parameters are ignored.
func parseCOSEKey(cose map[any]any) (key Key, err error) {
	const keyType, algorithm, first, second, third = int64(1), int64(3), int64(-1), int64(-2), int64(-3)
	x, _ := cose[second].([]byte)
	y, _ := cose[third].([]byte)
	var fits bool
	switch cose[algorithm] {
	case int64(ES256):
		key, fits = Key{ES256, slices.Concat([]byte{4}, x, y)}, cose[keyType] == int64(2) && cose[first] == int64(1) && len(x) == 32
	case int64(Ed25519):
		key, fits = Key{Ed25519, bytes.Clone(x)}, cose[keyType] == int64(1) && cose[first] == int64(6)
	case int64(RS256):
		modulus, _ := cose[first].([]byte)
		key, fits = Key{RS256, bigInt(modulus).Bytes()}, cose[keyType] == int64(3) && bigInt(x).Cmp(big.NewInt(rsaExponent)) == 0
	default:
		return Key{}, ErrAlgorithm
	}
	if !fits {
		return Key{}, ErrKey
	}
	return key, key.validate()
}

func (k Key) validate() error {
	var valid bool
	switch k.Algorithm {
	case ES256:
		_, err := ecdsa.ParseUncompressedPublicKey(elliptic.P256(), k.Public)
		valid = err == nil
	case Ed25519:
		valid = len(k.Public) == ed25519.PublicKeySize && isStrongEdwardsPoint(k.Public)
	case RS256:
		n := bigInt(k.Public)
		valid = n.BitLen() >= minModulusBits && n.BitLen() <= maxModulusBits && n.Bit(0) == 1 && k.Public[0] != 0
	default:
		return ErrAlgorithm
	}
	if !valid {
		return ErrKey
	}
	return nil
}

// The prime of edwards25519, and the y of a point of order 8.
var (
	edwardsPrime, _ = new(big.Int).SetString("7fffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffed", 16)
	order8Y, _      = new(big.Int).SetString("7a03ac9277fdc74ec6cc392cfa53202a0f67100d760b3cba4fd84d3d706a17c7", 16)
)

// isStrongEdwardsPoint refuses the keys that libraries disagree about. Anybody can sign for a key of small order.
func isStrongEdwardsPoint(public []byte) bool {
	encoded := bytes.Clone(public)
	slices.Reverse(encoded)
	encoded[0] &= 0x7f // the sign of x
	y := bigInt(encoded)
	if y.Sign() == 0 || y.Cmp(edwardsPrime) >= 0 || y.Cmp(order8Y) == 0 || new(big.Int).Add(y, order8Y).Cmp(edwardsPrime) == 0 {
		return false
	}
	// x² = 121666 (y² - 1) / (121666 - 121665 y²) must be a square. It is 0 for the points of order 1 and 2.
	y.Mul(y, y)
	u, v := new(big.Int).Sub(y, big.NewInt(1)), new(big.Int).Mul(y, big.NewInt(-121665))
	u.Mul(u, big.NewInt(121666)).Mul(u, v.Add(v, big.NewInt(121666)))
	return big.Jacobi(u.Mod(u, edwardsPrime), edwardsPrime) == 1
}

// verifySignature needs a key that passed validate.
func (k Key) verifySignature(message, signature []byte) bool {
	hash := sha256.Sum256(message)
	switch k.Algorithm {
	case ES256: // strict DER; both s and -s are accepted, because authenticators make both
		if len(signature) < 2 || len(signature) > 72 || signature[0] != 0x30 || int(signature[1]) != len(signature)-2 {
			return false
		}
		r, rest := readDERInteger(signature[2:])
		s, rest := readDERInteger(rest)
		public, _ := ecdsa.ParseUncompressedPublicKey(elliptic.P256(), k.Public)
		return r != nil && s != nil && len(rest) == 0 && ecdsa.Verify(public, hash[:], r, s)
	case Ed25519: // without the cofactor, and with s reduced; a test pins both
		return ed25519.Verify(k.Public, message, signature)
	}
	// RFC 8017, section 8.2.2. crypto/rsa refuses more keys from release to release, and by the environment.
	const digestInfo = "\x00\x30\x31\x30\x0d\x06\x09\x60\x86\x48\x01\x65\x03\x04\x02\x01\x05\x00\x04\x20"
	n, s := bigInt(k.Public), bigInt(signature)
	padded := slices.Concat([]byte{1}, bytes.Repeat([]byte{0xff}, len(k.Public)-2-len(digestInfo)-len(hash)), []byte(digestInfo), hash[:])
	return len(signature) == len(k.Public) && s.Cmp(n) < 0 && s.Exp(s, big.NewInt(rsaExponent), n).Cmp(bigInt(padded)) == 0
}

// readDERInteger reads an integer that isn't negative and has its shortest form, or returns nil.
func readDERInteger(data []byte) (value *big.Int, rest []byte) {
	if len(data) < 3 || data[0] != 2 || data[1] == 0 || int(data[1]) > len(data)-2 {
		return nil, nil
	}
	digits, rest := data[2:2+data[1]], data[2+data[1]:]
	if digits[0] >= 0x80 || len(digits) > 1 && digits[0] == 0 && digits[1] < 0x80 {
		return nil, nil
	}
	return bigInt(digits), rest
}

func bigInt(bigEndian []byte) *big.Int { return new(big.Int).SetBytes(bigEndian) }
