package textfile

import (
	"bytes"
	"fmt"
	"io"

	"strongroom.internal/cluster/text"
)

// Load reads a list or a token file of at most limit bytes, and returns it as text.Decode makes it. It refuses a private
// key, and a file that isn't text. The error names the kind of file, if that is known.
func Load(r io.Reader, limit int) (content []byte, err error) {
	var b bytes.Buffer
	if sized, ok := r.(interface{ Len() int }); ok {
		b.Grow(min(sized.Len(), limit+1) + bytes.MinRead)
	}
	if _, err := b.ReadFrom(io.LimitReader(r, int64(limit)+1)); err != nil {
		return nil, fmt.Errorf("the file can't be read to its end: %w", err)
	}
	if b.Len() > limit {
		return nil, fmt.Errorf("the file is larger than the limit of %d MiB", limit>>20)
	}

	for _, kind := range notText {
		if bytes.HasPrefix(b.Bytes(), []byte(kind.start)) {
			return nil, fmt.Errorf("it is %s", kind.what)
		}
	}

	if content, err = text.Decode(b.Bytes()); err != nil {
		return nil, err
	}
	content = bytes.TrimRight(content, "\x1a") // `copy a+b` of Windows ends a file so
	if at := bytes.IndexByte(content, 0); at >= 0 {
		return nil, fmt.Errorf("line %d is not text: %w", 1+bytes.Count(content[:at], []byte("\n")), text.ErrZeroByte)
	}
	if secret := SecretInFile(content); secret != "" {
		clear(content)
		return nil, fmt.Errorf("it has %s, which doesn't belong here; name another file", secret)
	}
	return content, nil
}

const picture = "a picture; `zbarimg --raw` prints the text of a QR code"

// notText lists the magic numbers of files that people supply by mistake, each with its description and advice.
var notText = []struct{ start, what string }{
	{"PK\x03\x04", "a ZIP archive, or a workbook such as .xlsx or .ods; unpack it, or save the sheet as CSV"},
	{"\xd0\xcf\x11\xe0", "an Excel workbook (.xls, or .xlsx with a password); save the sheet as CSV"},
	{"\x1f\x8b", "compressed with gzip; unpack it first"},
	{"7z\xbc\xaf", "a 7-Zip archive; unpack it first"},
	{"%PDF-", "a PDF document; ask for the data as a text file"},
	{`{\rtf`, "a document in RTF; save it as plain text"},
	{"\x89PNG", picture},
	{"\xff\xd8\xff", picture},
	{"SQLite format 3", "an SQLite database; export its table as CSV"},
	{"\x03\xd9\xa2\x9a", "a KeePass database; export the entries as otpauth URIs"},
	{"-----BEGIN PGP MESSAGE", "encrypted with PGP; decrypt it first"},
	{"age-encryption.org/", "encrypted with age; decrypt it first"},
}
