package pskc

import (
	"encoding/xml"
	"errors"
	"io"
	"strings"
	"unicode"

	"strongroom.internal/appliance/internal/admin/tokenfile/tokenrecord"
)

// containerReader reads one KeyContainer.
type containerReader struct {
	x    *xmlReader
	o    Options
	keys decryptor
	rows int
	info Info

	stateNoted bool // a record says that privacyIDEA exports no state
}

func (f *containerReader) read(yield func(tokenrecord.Record, error) bool) error {
	f.x.resetLimits()
	if err := f.readRootStart(); err != nil {
		return err
	}

	for {
		t, err := f.x.nextToken()
		if errors.Is(err, io.EOF) {
			return fileError("it ends in the middle")
		}
		if err != nil {
			return err
		}
		switch t := t.(type) {
		case xml.StartElement:
			if err := f.readChild(t, yield); err != nil {
				return err
			}
			f.x.resetLimits()
		case xml.CharData:
			if !isWhitespace(t) {
				return fileError("line %d has text between elements", f.x.line())
			}
		case xml.EndElement:
			return f.readToEOF()
		}
	}
}

func isWhitespace(text []byte) bool {
	return strings.TrimLeftFunc(string(text), unicode.IsSpace) == ""
}

// readRootStart reads up to and with the start of KeyContainer.
func (f *containerReader) readRootStart() error {
	for {
		t, err := f.x.nextToken()
		if errors.Is(err, io.EOF) {
			return fileError("it is empty")
		}
		if err != nil {
			return err
		}

		switch t := t.(type) {
		case xml.CharData:
			if !isWhitespace(t) {
				return fileError("it is not XML")
			}
		case xml.StartElement:
			if !strings.EqualFold(t.Name.Local, "KeyContainer") || t.Name.Space != nsPSKC {
				return fileError("%s", describeWrongRoot(t.Name))
			}
			version := ""
			for _, a := range t.Attr {
				if a.Name.Space == "" && strings.EqualFold(a.Name.Local, "Version") {
					version = a.Value
				}
			}
			// Section 1.2: a higher minor version is to be read like this one.
			if major, _, _ := strings.Cut(version, "."); major != "1" {
				return fileError("its version is not 1.0")
			}
			return nil
		default:
			return fileError("it is not XML")
		}
	}
}

// describeWrongRoot explains why an XML file with this root element is not PSKC. It recognises the formats that people
// mistake for PSKC.
func describeWrongRoot(root xml.Name) string {
	const ask = "; ask the maker for PSKC of RFC 6030"
	switch name := strings.ToLower(root.Local); {
	case name == "secretcontainer", name == "keycontainer" && root.Space != "":
		return "it follows a draft before RFC 6030" + ask
	case name == "tokens":
		return "it is in the XML format of SafeNet (Aladdin) tokens" + ask
	case name == "tknbatch":
		return "it has RSA SecurID tokens, whose codes are neither HOTP nor TOTP"
	case name == "workbook":
		return "it is an Excel workbook in XML; save the sheet as CSV"
	case name == "html":
		return "it is a web page; the download may have failed"
	}
	return "its root is not a KeyContainer of RFC 6030"
}

// readToEOF checks that nothing follows the KeyContainer and that it had a key, and passes the file's Info to the
// callback in Options.
func (f *containerReader) readToEOF() error {
	for {
		t, err := f.x.nextToken()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		if text, ok := t.(xml.CharData); !ok || !isWhitespace(text) {
			return fileError("there is more content after the KeyContainer")
		}
	}
	if f.rows == 0 {
		return fileError("it has no KeyPackage")
	}
	if f.o.Info != nil {
		f.o.Info(f.info)
	}
	return nil
}

// readChild reads a child of the container.
func (f *containerReader) readChild(start xml.StartElement, yield func(tokenrecord.Record, error) bool) error {
	line := f.x.line()
	name := strings.ToLower(start.Name.Local)
	if !isKnownNamespace(start.Name.Space) || name == "extensions" {
		return f.x.skipElement()
	}
	if name == "signature" {
		f.info.Signed = true
		return f.x.skipElement()
	}
	n, err := f.x.readElementTree(start)
	if err != nil {
		return err
	}

	switch name {
	case "encryptionkey":
		return f.setHeaderElement(&f.keys.encrypt, n, "EncryptionKey")
	case "macmethod":
		return f.setHeaderElement(&f.keys.method, n, "MACMethod")
	case "keypackage":
	default:
		return fileError("line %d has an element that RFC 6030 doesn't have there", line)
	}

	if f.rows++; f.rows > MaxKeys {
		return fileError("it has more than the limit of %d keys; split it", MaxKeys)
	}
	r := tokenrecord.Record{Row: f.rows, Line: line}
	if err := f.parseKeyPackage(n, &r); err != nil {
		r.Destroy()
		return err
	}

	if r.URI.Issuer == "privacyIDEA" && !f.stateNoted {
		f.stateNoted = true
		r.Note("privacyIDEA exports disabled and revoked tokens like active ones; export with `pi-tokenjanitor find --active True export`")
	}
	r.Finish()
	if !yield(r, nil) {
		return errStopped
	}
	return nil
}

// setHeaderElement stores an XML element of the file's header. It refuses one that occurs twice, or after the first
// KeyPackage.
func (f *containerReader) setHeaderElement(to **node, n *node, name string) error {
	if *to != nil || f.rows > 0 {
		return fileError("%s is there twice, or after a KeyPackage", name)
	}
	*to = n
	return nil
}
