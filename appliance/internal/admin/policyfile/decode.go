// Package policyfile reads a tenant's policy as people write it. A policy's own file and a company's file both use it,
// so they take the same values and give the same messages.
package policyfile

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"strongroom.internal/api"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
)

// Fields returns the fields of one of the API's types by their keys.
func Fields(t reflect.Type) map[string]reflect.StructField {
	fields := map[string]reflect.StructField{}
	for _, field := range reflect.VisibleFields(t) {
		if key, _, _ := strings.Cut(field.Tag.Get("json"), ","); key != "" {
			fields[key] = field
		}
	}
	return fields
}

// Decode replaces the fields of a policy or a rule that values names, and checks the limits of the API's schema.
func Decode[T wire.Policy | wire.Rule](report config.Report, values config.Table, into *T) {
	fields := Fields(reflect.TypeFor[T]())
	for _, key := range slices.Sorted(maps.Keys(values)) {
		field, isKnown := fields[key]
		if !isKnown {
			report.Add(config.Unknown(key, maps.Keys(fields)))
			continue
		}

		target := reflect.ValueOf(into).Elem().FieldByIndex(field.Index)
		target.SetZero()        // so that a table replaces the old one, and doesn't add to it
		if values[key] == nil { // null in JSON
			continue
		}

		if rules, isRules := target.Addr().Interface().(*[]wire.Rule); isRules {
			*rules = decodeRules(report, values[key])
		} else if !setField(target, values[key]) {
			report.Addf("%s: must be %s", key, describeType(field.Type))
			continue
		}
		report.Add(api.CheckStepUpSetting(key, target.IsZero()))
		report.Table(key).Add(checkLimits(reflect.Indirect(target), field.Tag))
	}
}

func decodeRules(report config.Report, value any) []wire.Rule {
	list, areTables := value.([]any)
	rules := make([]wire.Rule, len(list))
	for i, item := range list {
		values, isTable := item.(config.Table)
		areTables = areTables && isTable
		Decode(report.Item("rules", i), values, &rules[i])
	}

	if !areTables {
		report.Addf("rules: must be a list of tables, each with a line [[rules]]")
	}
	return rules
}

// setField reports whether the value fits the field. A day without a time stands for its beginning in UTC.
func setField(target reflect.Value, value any) bool {
	if target.Type() == reflect.TypeFor[time.Time]() {
		if day, err := time.Parse(time.DateOnly, fmt.Sprint(value)); err == nil {
			value = day
		}
	}

	encoded, err := json.Marshal(value)
	return err == nil && wire.UnmarshalStrict(encoded, target.Addr().Interface()) == nil
}

func describeType(t reflect.Type) string {
	switch t.Kind() {
	case reflect.Pointer:
		return describeType(t.Elem())
	case reflect.Bool:
		return "true or false, without quotes"
	case reflect.String:
		return "a string in quotes"
	case reflect.Slice:
		return `a list of strings, such as ["one", "two"]`
	case reflect.Map:
		return "a table in which each value is " + describeType(t.Elem())
	case reflect.Struct:
		return "a day such as 2031-03-01, or a time with its zone such as 2031-03-01T08:00:00+01:00"
	}
	return "a whole number, without quotes"
}

func checkLimits(value reflect.Value, schema reflect.StructTag) error {
	most, err := strconv.ParseInt(schema.Get("maximum"), 10, 64)
	if err == nil && (value.Int() < 0 || value.Int() > most) {
		return fmt.Errorf("must be 0 to %d", most)
	}
	if most, err := strconv.Atoi(schema.Get("maxItems")); err == nil && value.Len() > most {
		return fmt.Errorf("can have at most %d items", most)
	}
	return nil
}
