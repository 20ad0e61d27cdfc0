package bulk

import (
	"fmt"

	"strongroom.internal/appliance/internal/admin/tabular"
	"strongroom.internal/appliance/internal/admin/workbook"
	"strongroom.internal/appliance/internal/base/term"
)

// TableOptions are the flags that say how a table is read, whatever it lists.
type TableOptions struct {
	AccountColumn  string               // --account-column
	NamesAsWritten bool                 // --names-as-written: no name is doubted
	State          *tabular.StateChoice // nil for a command that also acts on disabled people
	Workbook       workbook.Options
}

// accountChoice lets a person choose between columns, if one is there and hasn't given --yes.
func (o TableOptions) accountChoice(t *term.Terminal) *tabular.AccountChoice {
	choice := &tabular.AccountChoice{Column: o.AccountColumn}
	if term.IsTerminal(t.In) && !t.Yes {
		choice.Ask = func(columns []string) (string, error) {
			return t.Choose("Several columns could have the account; type the name of one (--account-column)", columns...)
		}
	}
	return choice
}

// convertWorkbook returns a workbook's sheet as CSV, and clears the workbook. It returns any other file as it is.
func convertWorkbook(content []byte, o workbook.Options) (converted []byte, notes []string, err error) {
	if workbook.IsWorkbook(content) {
		defer clear(content)
		return workbook.ToCSV(content, o)
	}
	if o.Sheet != "" {
		clear(content)
		return nil, nil, fmt.Errorf("it is not a workbook, so it has no sheet for %s", o.SheetFlag)
	}
	return content, nil, nil
}
