package cli

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"strongroom.internal/appliance/internal/admin/bulk"
	"strongroom.internal/appliance/internal/admin/tabular"
	"strongroom.internal/appliance/internal/admin/workbook"
)

// addTableFlags adds the flags of every command that reads a table.
func addTableFlags(c *cobra.Command, o *bulk.TableOptions) {
	o.Workbook.SheetFlag = "--sheet"
	f := c.Flags()
	f.StringVar(&o.AccountColumn, "account-column", "", "Name of the table's column with the account (default: by its name; asks if several could be)")
	f.StringVar(&o.Workbook.Sheet, "sheet", "", "Name of the sheet of an .xlsx workbook (default: the only one with values)")
	f.Var((*hiddenRowsFlag)(&o.Workbook.HiddenRows), "hidden-rows", "What to do with hidden or filtered rows of a workbook: include or skip (default: stop)")
	_ = c.RegisterFlagCompletionFunc("hidden-rows", cobra.FixedCompletions([]string{"include", "skip"}, cobra.ShellCompDirectiveNoFileComp))
	f.BoolVar(&o.NamesAsWritten, "names-as-written", false,
		"Take each name as it is, also one that looks like a header or like a program's output")
	if closesAccess(c) {
		return
	}

	o.State = &tabular.StateChoice{}
	f.Var((*conditionsFlag)(&o.State.DisabledIf), "disabled-if",
		"Treat the rows with this value as disabled; can be repeated")
	f.Var((*conditionsFlag)(&o.State.ActiveIf), "active-if",
		"Treat the rows with any other value in this column as disabled; can be repeated")
	f.StringArrayVar(&o.State.Ignored, "ignore-column", nil,
		"Name of a column that doesn't say who is disabled; can be repeated")
}

// conditionsFlag is the value of --disabled-if or --active-if.
type conditionsFlag []tabular.Condition

func (c *conditionsFlag) Set(s string) error {
	column, value, hasValue := strings.Cut(s, "=")
	if !hasValue || strings.TrimSpace(column) == "" {
		return errors.New("must be COLUMN=VALUE, such as gone=yes, or COLUMN= for an empty cell")
	}
	*c = append(*c, tabular.Condition{Column: column, Value: strings.TrimSpace(value)})
	return nil
}

func (c *conditionsFlag) Type() string { return "COLUMN=VALUE" }

func (c *conditionsFlag) String() string { return "" }

// hiddenRowsFlag is the value of --hidden-rows.
type hiddenRowsFlag workbook.HiddenRows

func (h *hiddenRowsFlag) Set(s string) error {
	if rows := workbook.HiddenRows(s); rows != workbook.IncludeHidden && rows != workbook.SkipHidden {
		return errors.New("must be include or skip")
	}
	*h = hiddenRowsFlag(s)
	return nil
}

func (h *hiddenRowsFlag) Type() string { return "string" }

func (h *hiddenRowsFlag) String() string { return string(*h) }
