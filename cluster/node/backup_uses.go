package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/durable"
	"strongroom.internal/cluster/machine"
)

// backupNote is a use of a backup's key, on its way into the log.
//
// Backups matter most when the cluster is in trouble, so none fails for lack of its entry. A note that can't be logged
// at once waits in a file in Config.NotesDir, or in memory if the disk is full.
type backupNote struct {
	Actor string            `cbor:"1,keyasint,omitempty"` // empty: the node's schedule, or a command on its machine
	Use   machine.BackupUse `cbor:"2,keyasint"`
}

const (
	// backupEntryTimeout is how long a backup waits for its entry.
	backupEntryTimeout = 5 * time.Second

	backupNotePrefix, backupNoteSuffix = "unlogged-backup-", ".cbor"
)

func newBackupUse(a backup.About) machine.BackupUse {
	use := machine.BackupUse{Made: account.Time(a.Made.UnixMilli()), KeyVersion: a.Seed.KeyVersion}
	copy(use.State[:], a.State)
	return use
}

// NoteBackupCheck is for a process beside a node that opens a backup with the node's module. It leaves a note in the
// node's Config.NotesDir, which the node logs as soon as it can.
func NoteBackupCheck(notesDir string, a backup.About, now time.Time) error {
	use := newBackupUse(a)
	use.IsOpened, use.UsedAt = true, account.Time(now.UnixMilli())
	return backupNote{Use: use}.save(filepath.Join(notesDir, newBackupNoteName()))
}

// LogScheduledBackupCheck logs that the node's schedule opens a backup.
func (n *Node) LogScheduledBackupCheck(ctx context.Context, a backup.About) {
	use := newBackupUse(a)
	use.IsOpened, use.IsScheduled = true, true
	n.logBackupUse(ctx, backupNote{Use: use})
}

func newBackupNoteName() string { return backupNotePrefix + rand.Text() + backupNoteSuffix }

// save writes the note so that the node can read it, also if root is the writer. It has no secret.
func (b backupNote) save(path string) error { return durable.WriteFile(path, machine.Encode(b), 0o644) }

// logBackupUse writes the note's entry, or else keeps the note for logWaitingBackupUses.
func (n *Node) logBackupUse(ctx context.Context, note backupNote) {
	usedAt := n.Time()
	err := n.commitBackupUse(ctx, note)
	if err == nil {
		return
	}

	n.Log.Warn("the entry about a backup can't be written now, and will follow", "actor", note.Actor, "error", err)
	note.Use.UsedAt = usedAt
	if err := n.backupNotes.keep(n.NotesDir, note); err != nil {
		n.Log.Warn("the entry about a backup is lost if this node ends before it is written", "error", err)
	}
}

// commitBackupUse writes the note's entry.
func (n *Node) commitBackupUse(ctx context.Context, note backupNote) error {
	ctx, cancel := context.WithTimeout(ctx, backupEntryTimeout)
	defer cancel()

	_, err := n.CommitCluster(ctx, machine.Command{Actor: note.Actor, UseBackup: &note.Use})
	return err
}

// logWaitingBackupUses writes the entries of the notes that wait. After a crash or a lost answer, a use can have two.
func (n *Node) logWaitingBackupUses(ctx context.Context) error {
	notes, problems := n.backupNotes.list(n.NotesDir)
	for name, note := range notes {
		if err := n.commitBackupUse(ctx, note); err != nil {
			return fmt.Errorf("logging the use of a backup's key: %w", err)
		}
		problems = errors.Join(problems, n.backupNotes.remove(n.NotesDir, name))
	}
	return problems
}

// waitingBackupNotes are the notes that have no entry yet, by the names of their files.
type waitingBackupNotes struct {
	mu      sync.Mutex // guards the rest
	unsaved map[string]backupNote
	// isLogged marks the files that couldn't be deleted. Otherwise, each would get a new entry every second.
	isLogged map[string]bool
}

// keep saves a note in the folder. If there is none, or after an error, the note stays in memory.
func (w *waitingBackupNotes) keep(dir string, note backupNote) (err error) {
	w.mu.Lock()
	defer w.mu.Unlock()

	name := newBackupNoteName()
	if dir != "" {
		if err = note.save(filepath.Join(dir, name)); err == nil {
			return nil
		}
	}

	if w.unsaved == nil {
		w.unsaved = map[string]backupNote{}
	}
	w.unsaved[name] = note
	return err
}

// list returns all notes that it can read, and an error about the others.
func (w *waitingBackupNotes) list(dir string) (map[string]backupNote, error) {
	w.mu.Lock()
	defer w.mu.Unlock()

	notes := map[string]backupNote{}
	if maps.Copy(notes, w.unsaved); dir == "" {
		return notes, nil
	}

	files, problems := os.ReadDir(dir)
	for _, file := range files {
		name := file.Name()
		if !strings.HasPrefix(name, backupNotePrefix) || !strings.HasSuffix(name, backupNoteSuffix) || w.isLogged[name] {
			continue
		}
		if note, err := readBackupNote(filepath.Join(dir, name)); err != nil {
			problems = errors.Join(problems, err)
		} else {
			notes[name] = note
		}
	}
	return notes, problems
}

func readBackupNote(path string) (note backupNote, _ error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return note, err
	}
	if machine.Decode(content, &note) != nil || note.Use.UsedAt == 0 {
		return note, fmt.Errorf("%s is damaged, so one use of a backup's key can't be logged: delete the file", path)
	}
	return note, nil
}

// remove forgets a note that has its entry.
func (w *waitingBackupNotes) remove(dir, name string) error {
	w.mu.Lock()
	defer w.mu.Unlock()

	if _, isInMemory := w.unsaved[name]; isInMemory {
		delete(w.unsaved, name)
		return nil
	}

	err := durable.Remove(filepath.Join(dir, name))
	if err != nil {
		if w.isLogged == nil {
			w.isLogged = map[string]bool{}
		}
		w.isLogged[name] = true
	}
	return err
}
