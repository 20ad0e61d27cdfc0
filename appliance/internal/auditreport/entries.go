package auditreport

import "io"

// entryWriter writes the exact text of each entry, one in a line.
type entryWriter struct {
	out  io.Writer
	line []byte
}

func (w *entryWriter) add(e *event, isSelected bool) error {
	if !isSelected {
		return nil
	}
	w.line = append(e.signed.AppendJSON(w.line[:0]), '\n')
	_, err := w.out.Write(w.line)
	return err
}

func (*entryWriter) finish(*verdict) error { return nil }
