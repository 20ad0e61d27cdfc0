package certfile

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"

	"golang.org/x/crypto/ssh"

	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/cluster/text"
)

// ReadPublicKey returns a public key in PKIX DER. The file has it in PEM, in DER, or as OpenSSH or PuTTYgen saves it. Nothing
// else passes, because the key is sent to a node.
func ReadPublicKey(path string) ([]byte, error) {
	raw, err := textfile.ReadBytes(path, textfile.Small)
	if err != nil {
		return nil, err
	}
	defer clear(raw)
	key, err := parsePublicKey(raw)
	if err != nil {
		return nil, fmt.Errorf("%s %w", path, err)
	}
	return key, nil
}

// parsePublicKey overwrites raw.
func parsePublicKey(raw []byte) ([]byte, error) {
	errPrivate := errors.New("has a private key; give the public one, whose file usually ends in .pub")
	blocks, err := splitBlocks(bytes.Clone(raw))
	if err != nil {
		return nil, err
	}

	for _, block := range blocks {
		defer clear(block.Bytes)
		if _, err := x509.ParsePKIXPublicKey(block.Bytes); err == nil {
			return bytes.Clone(block.Bytes), nil
		}
		if strings.HasSuffix(block.Type, "PRIVATE KEY") || parseKeyDER(block.Bytes) != nil {
			return nil, errPrivate
		}
		if block.Type == "CERTIFICATE" {
			return nil, errors.New("has a certificate; `openssl x509 -in FILE -pubkey -noout` prints its public key")
		}
	}
	content, _ := text.Decode(raw) // then there is no key
	defer clear(content)
	if textfile.SecretInFile(content) != "" {
		return nil, errPrivate
	}
	line, _ := textfile.ConvertSSHKeys(string(content))
	key, _, _, _, _ := ssh.ParseAuthorizedKey([]byte(line))
	if held, ok := key.(ssh.CryptoPublicKey); ok {
		if der, err := x509.MarshalPKIXPublicKey(held.CryptoPublicKey()); err == nil {
			return der, nil
		}
	}
	return nil, errors.New("has no public key in PEM or DER")
}
