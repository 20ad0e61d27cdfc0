package logqueue

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// journal takes nothing until it is opened.
type journal struct {
	opened chan struct{}
	text   strings.Builder
}

func (j *journal) Write(line []byte) (int, error) {
	<-j.opened
	return j.text.Write(line)
}

func TestHealthyJournalHasEachLineAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := &journal{opened: make(chan struct{})}
		close(j.opened)
		w := New(j)

		for i := range 3 {
			if fmt.Fprintln(w, "line", i); !strings.HasSuffix(j.text.String(), fmt.Sprintln("line", i)) {
				t.Fatalf("the journal has %q", &j.text)
			}
		}
		if w.Dropped() != 0 || w.Check() != nil {
			t.Errorf("%d are dropped: %v", w.Dropped(), w.Check())
		}
	})
}

func TestBlockedJournalCostsOldLinesAndNoTime(t *testing.T) {
	for line, wantLoss := range map[string]string{
		strings.Repeat("x", 1023):             "strongroom: %d lines were dropped",
		"{" + strings.Repeat("x", 1021) + "}": `{"@level":"warn","@message":"%d lines were dropped`,
	} {
		synctest.Test(t, func(t *testing.T) {
			const lines = 3000
			j, began := &journal{opened: make(chan struct{})}, time.Now()
			w := New(j)
			for range lines {
				fmt.Fprintln(w, line)
			}
			fmt.Fprintln(w, "last words")
			if waited := time.Since(began); waited != patience {
				t.Errorf("the writers have waited for %v", waited)
			}

			if w.Flush(); time.Since(began) != patience+flushTimeout || w.Check() == nil {
				t.Errorf("after %v, the check says %v", time.Since(began), w.Check())
			}

			close(j.opened)
			w.Flush()
			text := j.text.String()
			kept := strings.Count(text, line)
			if kept > maxQueued/len(line)+1 || kept+int(w.Dropped()) != lines || w.Check() != nil {
				t.Errorf("%d lines are kept, and %d dropped: %v", kept, w.Dropped(), w.Check())
			}
			if !strings.Contains(text, fmt.Sprintf(wantLoss, w.Dropped())) || !strings.HasSuffix(text, "last words\n") {
				t.Errorf("the journal has %.2200q, and ends with %q", text, text[len(text)-20:])
			}
		})
	}
}

func TestServiceOutlivesItsJournal(t *testing.T) {
	const childVariable = "STRONGROOM_LOGQUEUE_CHILD"
	if os.Getenv(childVariable) != "" {
		w := Install(os.Stderr)
		fmt.Fprintln(w, "nobody reads this")
		w.Flush()
		fmt.Println("dropped:", w.Dropped())
		return
	}

	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	reader.Close()

	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env, child.Stderr = append(os.Environ(), childVariable+"=1"), writer
	if printed, err := child.Output(); err != nil || !strings.Contains(string(printed), "dropped: 1") {
		t.Errorf("the service has printed %q, and ended with %v", printed, err)
	}
}
