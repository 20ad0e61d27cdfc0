package cli

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/bulk"
	"strongroom.internal/appliance/internal/term"
	"strongroom.internal/appliance/internal/textfile"
	"strongroom.internal/cluster/durable"
	"strongroom.internal/hsm/otp"
	"strongroom.internal/hsm/otp/text"
	"strongroom.internal/hsm/otp/tokenfile"
)

// readInput reads the file that is imported. The caller clears it.
func (i *importOptions) readInput() ([]byte, error) {
	path := i.file
	if path == "-" && term.IsTerminal(i.In) {
		uri, err := i.Secret("otpauth URI")
		if err != nil {
			return nil, err
		}
		return uri.Reveal(), nil
	}
	in := i.In
	if path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return nil, fmt.Errorf("reading the file: %w", err)
		}
		defer f.Close()
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() && info.Mode().Perm()&0o077 != 0 {
			i.Say("%s has secrets and can be read by others than its owner (mode %04o)", path, info.Mode().Perm())
		}
		in = f
	}
	content, err := textfile.ReadAll(in, path, tokenfile.MaxFile)
	if err != nil {
		return nil, fmt.Errorf("reading the file: %w", err)
	}
	return content, nil
}

// readPSKCKey reads the pre-shared key of a PSKC file from --key-file, or asks for it.
func (i *importOptions) readPSKCKey(name string) (*otp.Secret, error) {
	line, err := i.readOrPromptSecret(i.keyFile, "--key-file", "Key of the token file, in hexadecimal", name)
	if err != nil {
		return nil, err
	}
	defer clear(line)
	digits := slices.DeleteFunc(line, func(c byte) bool { return strings.IndexByte(" \t:-", c) >= 0 })
	key := make([]byte, hex.DecodedLen(len(digits)))
	n, err := hex.Decode(key, bytes.TrimPrefix(digits, []byte("0x")))
	if err != nil || n != 16 && n != 24 && n != 32 { // AES
		clear(key)
		return nil, errors.New("reading the key of the token file: it is not 32, 48 or 64 hexadecimal digits")
	}
	return otp.NewSecret(key[:n]), nil
}

// readPSKCPassword reads the password of a PSKC file from --password-file, or asks for it.
func (i *importOptions) readPSKCPassword(name string) (*otp.Secret, error) {
	line, err := i.readOrPromptSecret(i.password, "--password-file", "Password of the token file", name)
	if err != nil {
		return nil, err
	}
	return otp.NewSecret(line), nil
}

// readOrPromptSecret returns the first line of a file that only its owner can read, or what a person types.
func (i *importOptions) readOrPromptSecret(path, flag, prompt, name string) ([]byte, error) {
	if path != "" {
		f, err := os.Open(path)
		if err != nil {
			return nil, fmt.Errorf("reading %s: %w", flag, err)
		}
		defer f.Close()
		if info, err := f.Stat(); err != nil || info.Mode().IsRegular() && info.Mode().Perm()&0o077 != 0 {
			return nil, fmt.Errorf("reading %s: %s can be read by others than its owner; run `chmod 600 %[2]s`", flag,
				path)
		}
		content, err := textfile.ReadAll(f, path, textfile.Small)
		if err == nil {
			content, err = text.Decode(content)
		}
		if err != nil {
			return nil, fmt.Errorf("reading %s: %w", flag, err)
		}
		line, rest, _ := bytes.Cut(bytes.TrimLeft(content, "\n"), []byte("\n"))
		if clear(rest); len(line) == 0 {
			return nil, fmt.Errorf("reading %s: there is nothing in the first line of %s", flag, path)
		}
		return line, nil
	}
	if i.file == "-" {
		return nil, term.WithExit(term.ExitUsage, fmt.Errorf("the token file is encrypted and comes from stdin: give %s", flag))
	}
	// The name is the file's, and goes to a terminal.
	if name = strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return -1
		}
		return r
	}, name); name != "" {
		prompt += fmt.Sprintf(" (%.64s)", name)
	}
	s, err := i.Secret(prompt)
	if err != nil {
		return nil, fmt.Errorf("%w; or give %s", err, flag)
	}
	return s.Reveal(), nil
}

// importer is the client that runs an import.
type importer struct {
	identity, tenant string
	target           string // see bulk.Target
}

// findSPIFFEID returns the identity of the credentials. That of `client key` is not in its certificate until the first renewal.
func (i *importOptions) findSPIFFEID(ctx context.Context, cluster *client.Client, leaf *x509.Certificate) (*url.URL, error) {
	switch {
	case leaf == nil || len(leaf.URIs) > 1 || len(leaf.URIs) == 1 && leaf.URIs[0].Scheme != "spiffe":
		return nil, term.WithExit(term.ExitUsage, errors.New("an import takes a front-end's credentials; these are others"))
	case len(leaf.URIs) == 1:
		return leaf.URIs[0], nil
	}
	ctx, cancel := context.WithTimeout(ctx, i.timeout)
	defer cancel()
	page, err := cluster.ListAccounts(ctx, wire.AccountQuery{Limit: 1})
	if p, is := errors.AsType[*client.Problem](err); is && (p.Named("no-route") || p.Named("feature-level")) || err == nil && page.Caller == "" {
		return nil, term.WithExit(term.ExitUsage, errors.New("this key doesn't know its tenant yet: run `strongroom client renew` with it, and import again"))
	} else if err != nil {
		return nil, fmt.Errorf("asking whose key this is; an import takes a front-end's: %w", err)
	}
	return url.Parse(page.Caller)
}

// identifyImporter refuses any credentials but those of a front-end or an enroller.
func (i *importOptions) identifyImporter(ctx context.Context, cluster *client.Client, config *tls.Config, authority []byte) (importer, error) {
	id, err := i.findSPIFFEID(ctx, cluster, config.Certificates[0].Leaf)
	if err != nil {
		return importer{}, err
	}
	path := strings.Split(strings.TrimPrefix(id.Path, "/"), "/")
	if len(path) < 3 || path[0] != "tenant" || path[2] != "frontend" && path[2] != "enroller" {
		return importer{}, term.WithExit(
			term.ExitUsage,
			fmt.Errorf("an import takes a front-end's certificate, and this one is of %s", id),
		)
	}
	return importer{
		id.String(), path[1],
		bulk.Target(authority, id.Host+"/"+path[1]),
	}, nil
}

// openJournal opens the journal, or reads it for a dry run.
func (i *importOptions) openJournal(im *bulk.Import, identity string) (end func(), err error) {
	path := i.journal
	if path == "" {
		dir := os.Getenv("XDG_STATE_HOME")
		if !filepath.IsAbs(dir) {
			home, err := os.UserHomeDir()
			if err != nil {
				return nil, term.WithExit(term.ExitUsage, fmt.Errorf("%w; give --journal", err))
			}
			dir = filepath.Join(home, ".local", "state")
		}
		path = filepath.Join(dir, "strongroom", "import-"+im.File[:12]+"-"+im.Target[:12]+".journal")
	}
	if i.dryRun {
		im.Journal, err = bulk.ReadJournal(path, im.File, im.Target)
		return func() {}, err
	}
	if i.journal == "" {
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			return nil, fmt.Errorf("making the journal's directory: %w", err)
		}
	}
	im.Journal, err = bulk.OpenJournal(path, im.File, im.Target, identity, time.Now())
	if err != nil {
		return nil, err
	}
	return func() { _ = im.Journal.Close() }, nil
}

// writeReport writes the outcome of each row.
func (i *importOptions) writeReport(rows []*bulk.Row) error {
	if i.report == "" {
		return i.Print(rows)
	}
	var b bytes.Buffer
	for _, r := range rows {
		line, err := wire.Marshal(r)
		if err != nil {
			return fmt.Errorf("writing the report: %w", err)
		}
		b.Write(append(line, '\n'))
	}
	if err := durable.WriteFile(i.report, b.Bytes(), 0o600); err != nil {
		return fmt.Errorf("writing the report: %w", err)
	}
	return nil
}

// printNotes repeats the first notes of the report, each once, so that nobody has to search it for them.
func (i *importOptions) printNotes(rows []*bulk.Row) {
	const most = 12
	var first []string
	count, line := map[string]int{}, map[string]int{}
	for _, r := range rows {
		for _, note := range r.Notes {
			if count[note]++; count[note] == 1 {
				first, line[note] = append(first, note), r.Line
			}
		}
	}
	for _, note := range first[:min(len(first), most)] {
		switch n := count[note]; {
		case n > 1:
			i.Say("note on %d rows, from line %d on: %s", n, line[note], note)
		case strings.HasPrefix(note, "it ") || strings.HasPrefix(note, "its "):
			i.Say("note on line %d: %s", line[note], note)
		default:
			i.Say("note: %s", note)
		}
	}
	if len(first) > most {
		i.Say("the report has %d more notes", len(first)-most)
	}
}

// runWithProgress runs work, and prints its progress: often and in one line to a terminal, seldom to a file.
func runWithProgress(t *term.Terminal, im *bulk.Import, verb string, rows []*bulk.Row, work func() error) error {
	total := 0
	for _, r := range rows {
		if r.Outcome == "" {
			total++
		}
	}
	every, end := 10*time.Second, "\n"
	if f, ok := t.Err.(*os.File); ok && term.IsTerminal(f) {
		every, end = 200*time.Millisecond, "\r"
	}
	tick := time.NewTicker(every)
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		defer tick.Stop()
		shown := false
		for {
			select {
			case <-tick.C:
				fmt.Fprintf(t.Err, "strongroom: %d of %d %s%s", im.Handled(), total, verb, end)
				shown = true
			case <-stop:
				if shown && end == "\r" {
					fmt.Fprintln(t.Err)
				}
				return
			}
		}
	}()
	err := work()
	close(stop)
	<-stopped
	return err
}
