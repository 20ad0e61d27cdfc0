//go:build e2e

package compat

import (
	"fmt"
	"go/constant"
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// declarations writes what packages export as Go source without bodies, in a txtar archive. Source is readable and outlives
// a toolchain; apidiff's own export data does neither.
func declarations(all packages) string {
	var archive strings.Builder
	for _, path := range slices.Sorted(maps.Keys(all)) {
		w := &declarer{pkg: all[path], imports: map[string]string{}}
		for _, name := range w.pkg.Scope().Names() {
			if o := w.pkg.Scope().Lookup(name); o.Exported() {
				w.queue = append(w.queue, o)
			}
		}
		for i := 0; i < len(w.queue); i++ { // the queue grows
			w.declare(w.queue[i])
		}
		fmt.Fprintf(&archive, "-- %s --\npackage %s\n", path, w.pkg.Name())
		for _, name := range slices.Sorted(maps.Keys(w.imports)) {
			fmt.Fprintf(&archive, "import %s %q\n", name, w.imports[name])
		}
		archive.WriteString(w.String())
	}
	return archive.String()
}

// declarer writes one package: the exported objects, and the unexported types that these mention.
type declarer struct {
	strings.Builder
	pkg     *types.Package
	imports map[string]string // paths by name
	queue   []types.Object
}

func (w *declarer) declare(o types.Object) {
	switch o := o.(type) {
	case *types.Const:
		kind, value := "", o.Val().ExactString()
		if basic, ok := o.Type().(*types.Basic); !ok || basic.Info()&types.IsUntyped == 0 {
			kind = " " + w.text(o.Type())
		} else if basic.Kind() == types.UntypedRune {
			value = `'\x00' + ` + value
		}
		if o.Val().Kind() == constant.Float {
			value = "1.0 * " + value // a fraction
		}
		fmt.Fprintf(w, "const %s%s = %s\n", o.Name(), kind, value)
	case *types.Var:
		fmt.Fprintf(w, "var %s %s\n", o.Name(), w.text(o.Type()))
	case *types.Func:
		body := ""
		if o.Signature().TypeParams() != nil {
			body = " {}" // a generic function needs one
		}
		fmt.Fprintf(w, "func %s%s\n", w.function(o), body)
	case *types.TypeName:
		switch t := o.Type().(type) {
		case *types.Alias:
			fmt.Fprintf(w, "type %s = %s\n", w.text(t), w.text(types.Unalias(t)))
		case *types.Named:
			fmt.Fprintf(w, "type %s %s\n", w.text(t), w.definition(t.Underlying()))
			for m := range t.Methods() {
				if m.Exported() {
					fmt.Fprintf(w, "func (%s) %s\n", w.text(m.Signature().Recv().Type()), w.function(m))
				}
			}
		}
	}
}

func (w *declarer) function(f *types.Func) string {
	return f.Name() + strings.TrimPrefix(w.text(f.Type()), "func")
}

// definition leaves out unexported fields and methods. Embedded fields stay, because they can promote exported names.
func (w *declarer) definition(t types.Type) string {
	var b strings.Builder
	switch t := t.(type) {
	case *types.Struct:
		for f := range t.Fields() {
			if f.Embedded() {
				fmt.Fprintf(&b, "\t%s\n", w.text(f.Type()))
			} else if f.Exported() {
				fmt.Fprintf(&b, "\t%s %s\n", f.Name(), w.text(f.Type()))
			}
		}
		return "struct {\n" + b.String() + "}"
	case *types.Interface:
		if !t.IsMethodSet() {
			break
		}
		sealed := ""
		for m := range t.Methods() {
			if m.Exported() {
				fmt.Fprintf(&b, "\t%s\n", w.function(m))
			} else {
				sealed = "\tsealed()\n" // nobody else implements it, so it may grow
			}
		}
		return "interface {\n" + b.String() + sealed + "}"
	}
	return w.text(t)
}

// inventedName is what the compiler calls a result that has no name.
var inventedName = regexp.MustCompile(`#rv\d+`)

func (w *declarer) text(t types.Type) string {
	w.mention(t)
	text := types.TypeString(t, func(p *types.Package) string {
		if p == w.pkg {
			return ""
		}
		name := p.Name()
		for w.imports[name] != "" && w.imports[name] != p.Path() || w.pkg.Scope().Lookup(name) != nil {
			name += "_"
		}
		w.imports[name] = p.Path()
		return name
	})
	return inventedName.ReplaceAllString(text, "_")
}

// mention queues the types of this package that a type refers to.
func (w *declarer) mention(t types.Type) {
	switch t := t.(type) {
	case interface {
		Obj() *types.TypeName
		TypeArgs() *types.TypeList
	}:
		if o := types.Object(t.Obj()); o.Pkg() == w.pkg && !slices.Contains(w.queue, o) {
			w.queue = append(w.queue, o)
		}
		for argument := range t.TypeArgs().Types() {
			w.mention(argument)
		}
	case *types.Map:
		w.mention(t.Key())
		w.mention(t.Elem())
	case interface{ Elem() types.Type }:
		w.mention(t.Elem())
	case *types.Struct:
		for f := range t.Fields() {
			w.mention(f.Type())
		}
	case *types.Signature:
		for p := range t.TypeParams().TypeParams() {
			w.mention(p.Constraint())
		}
		for _, v := range slices.AppendSeq(slices.Collect(t.Params().Variables()), t.Results().Variables()) {
			w.mention(v.Type())
		}
	}
}
