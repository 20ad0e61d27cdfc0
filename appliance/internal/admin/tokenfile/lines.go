package tokenfile

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"

	"strongroom.internal/appliance/internal/admin/tabular"
	"strongroom.internal/appliance/internal/admin/tokenfile/tokenrecord"
	"strongroom.internal/appliance/internal/base/spreadsheet"
	"strongroom.internal/appliance/internal/base/textfile"
)

// file is a text that is being read. The text, and with it each seed, stays in memory until it is collected: a program that
// reads such files should end soon.
type file struct {
	content   []byte
	records   []tokenrecord.Record
	notes     []string           // about the whole file
	repairRow func(*tabular.Row) // if not nil, it undoes what the producer of a table does wrong
}

// readRecords loads a token file, calls parse on it, and yields the resulting records. The first one gets the notes
// about the whole file.
func readRecords(r io.Reader, parse func(*file) error) iter.Seq2[tokenrecord.Record, error] {
	return func(yield func(tokenrecord.Record, error) bool) {
		f := &file{}
		var err error
		if f.content, err = textfile.Load(r, MaxFile); err == nil {
			err = parse(f)
		}
		clear(f.content)
		if len(f.records) > 0 {
			f.records[0].Notes = slices.Concat(f.notes, f.records[0].Notes)
		} else if err == nil {
			err = errNoToken
		}
		for i, record := range f.records {
			if !yield(record, nil) {
				for _, unseen := range f.records[i+1:] {
					unseen.Destroy()
				}
				return
			}
		}
		if err != nil {
			yield(tokenrecord.Record{}, fileError("%v", err))
		}
	}
}

// addRecord validates a record, and appends it to the file's records. If wrong is not nil, it is why the token can't be
// used.
func (f *file) addRecord(record tokenrecord.Record, wrong error) error {
	if len(f.records) == MaxRecords {
		record.Destroy()
		return errTooMany
	}

	names := []*string{&record.Owner, &record.Serial, &record.Manufacturer, &record.URI.Account, &record.URI.Issuer}
	for _, name := range names {
		if err := tabular.CheckValues(*name); err != nil { // a report must not show it either
			*name, wrong = "", cmp.Or(wrong, record.Err, err)
		}
	}
	if wrong != nil {
		record.Fail(wrong.Error())
	}
	record.Row = len(f.records) + 1
	record.Finish()
	f.records = append(f.records, record)
	return nil
}

// forEachLine calls each for the lines that are neither empty nor comments, without the spaces around them.
func (f *file) forEachLine(each func(number int, line string) error) error {
	number, noted := 0, false
	for raw := range bytes.Lines(f.content) {
		if number++; len(raw) > maxLine {
			return fmt.Errorf("line %d is longer than the limit of %d KiB", number, maxLine>>10)
		}
		switch line := string(bytes.TrimSpace(raw)); {
		case strings.Trim(line, ",;\t\"") == "":
		case line[0] != '#':
			if err := each(number, line); err != nil {
				return err
			}
		case !noted && tabular.LooksSecret(line):
			noted = true
			f.notes = append(f.notes, fmt.Sprintf("line %d begins with #; it and all such lines are left out as comments", number))
		}
	}
	return nil
}

// addTableRows adds a record for each row of a table. parse fills it in and says what is wrong with it, or returns errSkip.
func (f *file) addTableRows(t *tabular.Table, parse func(tabular.Row, *tokenrecord.Record) error) error {
	for row, err := range t.Rows() {
		if err != nil {
			return err
		}
		if f.repairRow != nil {
			f.repairRow(&row)
		}
		record, wrong := tokenrecord.Record{Line: row.Line, Notes: row.Notes}, row.Err
		if wrong == nil {
			wrong = parse(row, &record)
		}
		if wrong == errSkip {
			continue
		}
		record.Serial = spreadsheet.TrimZeroFraction(record.Serial)
		if damage := spreadsheet.Damage(record.Serial); wrong == nil && damage != nil {
			wrong = fmt.Errorf("its serial number is damaged in the file: %w", damage)
		}
		if err := f.addRecord(record, wrong); err != nil {
			return err
		}
	}
	f.notes = append(f.notes, t.Notes...)
	return nil
}
