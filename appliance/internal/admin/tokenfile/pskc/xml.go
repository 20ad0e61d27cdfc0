package pskc

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"strings"
)

// The namespaces of RFC 6030, Section 1.3. Elements of others are extensions.
const (
	nsPSKC   = "urn:ietf:params:xml:ns:keyprov:pskc"
	nsDS     = "http://www.w3.org/2000/09/xmldsig#"
	nsXenc   = "http://www.w3.org/2001/04/xmlenc#"
	nsXenc11 = "http://www.w3.org/2009/xmlenc11#"
	nsPKCS5  = "http://www.rsasecurity.com/rsalabs/pkcs/schemas/pkcs-5v2-0#"
)

func isKnownNamespace(namespace string) bool {
	switch namespace {
	case nsPSKC, nsDS, nsXenc, nsXenc11, nsPKCS5, "": // Figure 7 has elements of PBKDF2-params in none
		return true
	}
	return false
}

// xmlReader reads untrusted XML. It limits depth and size, and refuses document type declarations and their entities.
type xmlReader struct {
	d        *xml.Decoder
	in       *limitedReader
	depth    int
	elements int // left of what is being read
	text     int // bytes left of it
}

// replaceInvalidBytes returns a document in which U+FFFD stands for what isn't UTF-8. Package xml would refuse such a
// byte even in an element that isn't read. parseKeyPackage refuses a name with U+FFFD, and no other value can be parsed
// with one. A declared encoding isn't applied, because tools that convert a file often leave its declaration.
func replaceInvalidBytes(content []byte) []byte { return bytes.ToValidUTF8(content, []byte("\uFFFD")) }

// newXMLReader returns a reader for what replaceInvalidBytes has returned.
func newXMLReader(content []byte) *xmlReader {
	in := &limitedReader{Reader: bytes.NewReader(content)}
	d := xml.NewDecoder(in)
	d.Entity = nil // XML's own five and numbers alone
	d.CharsetReader = func(name string, r io.Reader) (io.Reader, error) {
		switch strings.ToLower(name) {
		case "utf8", "utf-16", "utf-16le", "utf-16be", "us-ascii", "ascii", "iso-8859-1", "latin1", "windows-1252":
			return r, nil
		}
		return nil, errors.New("the XML file is not UTF-8")
	}
	return &xmlReader{d: d, in: in}
}

// limitedReader bounds the bytes of one XML token. The decoder reads through ReadByte alone.
type limitedReader struct {
	*bytes.Reader
	left int
}

var errTooLarge = errors.New("the XML file, or a part of it, is too large")

func (l *limitedReader) ReadByte() (byte, error) {
	if l.left--; l.left < 0 {
		return 0, errTooLarge
	}
	return l.Reader.ReadByte()
}

func (x *xmlReader) line() int {
	line, _ := x.d.InputPos()
	return line
}

// resetLimits renews the budget of elements and text, which lasts until the next call.
func (x *xmlReader) resetLimits() { x.elements, x.text = maxElements, maxText }

// nextToken is the next start, end or text. Its bytes are valid until the next call.
func (x *xmlReader) nextToken() (xml.Token, error) {
	for {
		x.in.left = maxMarkup
		t, err := x.d.Token()
		if errors.Is(err, io.EOF) {
			return nil, io.EOF
		}
		if x.in.left < 0 {
			return nil, fileError("line %d has a tag, text or comment that is larger than the limit of %d KiB", x.line(), maxMarkup>>10)
		}
		if err != nil { // which may quote the document
			return nil, fileError("line %d is not well-formed XML in UTF-8", x.line())
		}

		switch t := t.(type) {
		case xml.StartElement:
			x.depth++
			x.elements--
			for _, a := range t.Attr {
				x.text -= len(a.Value)
			}
			if x.depth > maxDepth || x.elements < 0 || x.text < 0 {
				return nil, fileError("line %d: elements are too deep, too many or too large; the limits for a token are %d levels, %d elements and %d KiB",
					x.line(), maxDepth, maxElements, maxText>>10)
			}
			return t, nil
		case xml.EndElement:
			x.depth--
			return t, nil
		case xml.CharData:
			x.text -= len(t)
			if x.text < 0 {
				return nil, fileError("line %d: there is too much text; the limit for a token is %d KiB", x.line(), maxText>>10)
			}
			return t, nil
		case xml.Comment:
			x.text -= len(t)
		case xml.ProcInst:
			if t.Target != "xml" {
				return nil, fileError("line %d has a processing instruction", x.line())
			}
		default: // a directive: a document type, with entities in it
			return nil, fileError("line %d has a document type declaration", x.line())
		}
	}
}

// node is an element with its attributes, text and children. One of a foreign namespace is empty.
type node struct {
	name     string // lower-case; see the package comment
	foreign  bool
	attrs    map[string]string // by lower-case name
	text     []byte            // its own, without that of children
	children []*node
}

// readElementTree reads an element whose start was read.
func (x *xmlReader) readElementTree(start xml.StartElement) (*node, error) {
	if !isKnownNamespace(start.Name.Space) {
		return &node{name: strings.ToLower(start.Name.Local), foreign: true}, x.skipElement()
	}
	n := &node{name: strings.ToLower(start.Name.Local), attrs: make(map[string]string, len(start.Attr))}
	for _, a := range start.Attr {
		if a.Name.Space != "" || a.Name.Local == "xmlns" {
			continue
		}
		name := strings.ToLower(a.Name.Local)
		if _, twice := n.attrs[name]; twice {
			return nil, fileError("line %d has an attribute twice", x.line())
		}
		n.attrs[name] = a.Value
	}

	for {
		t, err := x.nextToken()
		if err != nil {
			if errors.Is(err, io.EOF) {
				err = fileError("it ends in the middle")
			}
			return nil, err
		}
		switch t := t.(type) {
		case xml.StartElement:
			child, err := x.readElementTree(t)
			if err != nil {
				return nil, err
			}
			n.children = append(n.children, child)
		case xml.CharData:
			n.text = append(n.text, t...)
		case xml.EndElement:
			return n, nil
		}
	}
}

// skipElement reads to the end of an element whose start was read.
func (x *xmlReader) skipElement() error {
	for depth := x.depth; x.depth >= depth; {
		if _, err := x.nextToken(); err != nil {
			if errors.Is(err, io.EOF) {
				err = fileError("it ends in the middle")
			}
			return err
		}
	}
	return nil
}

func (n *node) trimmedText() []byte { return bytes.Trim(n.text, " \t\r\n") }

func (n *node) String() string { return string(n.trimmedText()) }

// finder looks up elements in an XML tree, and remembers the first error.
type finder struct{ err error }

func (f *finder) fail(why string) {
	if f.err == nil {
		f.err = errors.New(why)
	}
}

// child returns the only child of that name, or nil if there is none. n may be nil.
func (f *finder) child(n *node, name string) (found *node) {
	if n == nil {
		return nil
	}
	for _, c := range n.children {
		if c.name == strings.ToLower(name) && !c.foreign {
			if found != nil {
				f.fail("it has two elements " + name)
			}
			found = c
		}
	}
	return found
}

// descendant follows the names from child to child.
func (f *finder) descendant(n *node, names ...string) *node {
	for _, name := range names {
		n = f.child(n, name)
	}
	return n
}

// childText is a child's text, trimmed; empty when there is none.
func (f *finder) childText(n *node, name string) string {
	if c := f.child(n, name); c != nil {
		return c.String()
	}
	return ""
}
