package portal

import "slices"

// fieldView is a view for the templates of one input field. Its Said is empty unless it belongs to that field.
type fieldView struct {
	view
	ID string // of the field

	SendsItself bool // the sixth digit sends the form
}

// at ties a message to the input field with this id. A page without that field shows it at the top.
func (f flash) at(field string) flash {
	f.Field = field
	return f
}

// At returns the view of a field.
func (v view) At(id string) fieldView { return v.AtIf(v.Said.Field == id, id) }

// AtIf is At for a page that decides itself whether its message belongs to the field.
func (v view) AtIf(hasMessage bool, id string) fieldView {
	if !hasMessage {
		v.Said = flash{}
	}
	return fieldView{view: v, ID: id}
}

// Except returns the view for the top of a page, without a message that one of these fields shows.
func (v view) Except(ids ...string) view {
	if slices.Contains(ids, v.Said.Field) {
		v.Said = flash{}
	}
	return v
}

// SendingItself marks a field for six digits.
func (f fieldView) SendingItself() fieldView {
	f.SendsItself = true
	return f
}
