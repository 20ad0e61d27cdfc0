package main

import (
	"fmt"
	"io"
	"sync"
)

// progressWriter gets the steps of a rack, and prints each as a line with the program's name, or as a dot.
type progressWriter struct {
	to io.Writer

	mu      sync.Mutex
	isBrief bool
	hidden  string // the lines that were dots
}

func (p *progressWriter) Write(step []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	line := "firmware-sim: " + string(step)
	if p.isBrief {
		p.hidden += line
		line = "."
	}
	_, err := io.WriteString(p.to, line)
	return len(step), err
}

// beginDots makes the following steps share one line.
func (p *progressWriter) beginDots() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.isBrief = true
	fmt.Fprint(p.to, "firmware-sim: starting the nodes ")
}

// endDots ends that line, if it was begun. After a failure, it prints the steps that led there.
func (p *progressWriter) endDots(failure error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.isBrief {
		return
	}
	p.isBrief = false
	fmt.Fprintln(p.to)
	if failure != nil {
		fmt.Fprint(p.to, p.hidden)
	}
}
