package account

import "reflect"

// commandKinds are the names of Command's pointers: one for each kind of command.
func commandKinds() (kinds []string) {
	for f := range reflect.TypeFor[Command]().Fields() {
		if f.Type.Kind() == reflect.Pointer && f.Name != "Rules" && f.Name != "Permit" {
			kinds = append(kinds, f.Name)
		}
	}
	return kinds
}

func kindOf(c *Command) string {
	v := reflect.ValueOf(*c)
	for _, kind := range commandKindNames {
		if !v.FieldByName(kind).IsNil() {
			return kind
		}
	}
	return ""
}

var commandKindNames = commandKinds()
