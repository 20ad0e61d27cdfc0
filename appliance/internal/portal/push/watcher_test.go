package push

import "testing"

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func TestWatcherWakesOnlyTheAccountAndForgetsThoseWhoStop(t *testing.T) {
	var w Watcher
	ann, stopAnn := w.Changed("ann")
	bob, stopBob := w.Changed("bob")
	w.wakeAccount("ann")
	if !isClosed(ann) || isClosed(bob) {
		t.Errorf("ann is woken: %t; bob: %t", isClosed(ann), isClosed(bob))
	}

	annAgain, stopAnnAgain := w.Changed("ann")
	stopAnn() // must not take the later one away
	w.wakeAll()
	if !isClosed(annAgain) || !isClosed(bob) {
		t.Errorf("after missed notices, ann is woken: %t; bob: %t", isClosed(annAgain), isClosed(bob))
	}

	_, stopCara := w.Changed("cara")
	for _, stop := range []func(){stopAnnAgain, stopBob, stopCara} {
		stop()
	}
	if len(w.waiting) != 0 {
		t.Errorf("it still has %v", w.waiting)
	}
}
