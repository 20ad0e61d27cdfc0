package fairqueue

import (
	"slices"
	"time"
)

// lane is a node of the queue's tree. The root's children are the classes, and callers wait in the leaves. A method
// that changes a leaf changes the lanes above it as well.
//
// Charges are virtual time: the device's time, multiplied by the lane's cost. They are compared only among siblings.
type lane struct {
	name     string
	class    Class
	cost     int
	parent   *lane
	children []*lane

	queue   []*turn // of a leaf, the oldest first
	waiters int     // in all queues from here down
	users   int     // the same, with continuations and running turns

	charged time.Duration
	pace    time.Duration // the charge at which a child begins after it was idle, so that it saves up no time
}

// findOrAddLane returns a leaf below the root.
func (root *lane) findOrAddLane(class Class, path [3]string) *lane {
	l := root.findOrAddChild(class, class.Name, class.Cost)
	for _, name := range path {
		l = l.findOrAddChild(class, name, 1)
	}
	return l
}

func (l *lane) findOrAddChild(class Class, name string, cost int) *lane {
	for _, child := range l.children {
		if child.name != name || child.class != class {
			continue
		}
		if child.users == 0 {
			child.charged = max(child.charged, l.pace)
		}
		return child
	}

	child := &lane{name: name, class: class, cost: cost, parent: l, charged: l.pace}
	l.children = append(l.children, child)
	return child
}

// dropSettledChildren forgets the children that are idle and owe nothing. A new lane would be the same.
func (l *lane) dropSettledChildren() {
	l.children = slices.DeleteFunc(l.children, func(child *lane) bool { return child.users == 0 && child.charged <= l.pace })
}

func (l *lane) countUsers(change int) {
	for ; l != nil; l = l.parent {
		l.users += change
	}
}

func (l *lane) addWaiter(t *turn) {
	l.queue = append(l.queue, t)
	for ; l != nil; l = l.parent {
		l.waiters++
	}
}

func (l *lane) removeWaiter(t *turn) {
	l.queue = without(l.queue, t)
	for ; l != nil; l = l.parent {
		l.waiters--
	}
}

func (l *lane) charge(took time.Duration) {
	for ; l.parent != nil; l = l.parent {
		l.charged += took * time.Duration(l.cost)
	}
}

// keepPace lets newcomers begin level with a lane whose turn begins.
func (l *lane) keepPace() {
	for ; l.parent != nil; l = l.parent {
		l.parent.pace = max(l.parent.pace, l.charged)
	}
}

// advancePace moves the pace on as if all siblings had shared a turn. Otherwise a stream of new sources would always go
// before a lane that has had one.
func (l *lane) advancePace(took time.Duration) {
	for l = l.parent; l != nil; l = l.parent {
		if len(l.children) < 2 {
			continue
		}

		shares := 0.0
		for _, child := range l.children {
			shares += 1 / float64(child.cost)
		}
		l.pace += time.Duration(float64(took) / shares)
	}
}

// findNextWaiter follows the least charged lanes in which somebody waits. It returns nil if there is none.
func (l *lane) findNextWaiter(mayBegin func(Class) bool) *turn {
	if len(l.queue) > 0 {
		return l.queue[0]
	}

	var next *lane
	for _, child := range l.children {
		if child.waiters > 0 && mayBegin(child.class) && (next == nil || child.charged < next.charged) {
			next = child
		}
	}
	if next == nil {
		return nil
	}
	return next.findNextWaiter(mayBegin)
}

// estimateBacklog returns how much waiting work of its class would go before a new caller in a leaf. It leaves other
// classes out, so that an empty class takes a caller however busy the device is.
func (l *lane) estimateBacklog(typicalTurn time.Duration) time.Duration {
	if typicalTurn <= 0 {
		return 0
	}

	ahead := len(l.queue)
	for ; l.parent.parent != nil; l = l.parent {
		chargedByThen := l.charged + time.Duration(ahead)*typicalTurn
		for _, sibling := range l.parent.children {
			if sibling != l && sibling.charged <= chargedByThen {
				turnsByThen := int((chargedByThen-sibling.charged)/typicalTurn) + 1
				ahead += min(turnsByThen, sibling.waiters)
			}
		}
	}
	return time.Duration(ahead) * typicalTurn
}
