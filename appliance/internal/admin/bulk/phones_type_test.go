package bulk

import (
	"strings"
	"testing"
)

func TestPhonesAreOrderedAndLeftOutByTheirType(t *testing.T) {
	const first, second = "+14155550161", "+14155550162"
	for file, want := range map[string]string{
		"account,PhoneType,number\nann,office," + first + "\nann,mobile," + second:            second,
		"account,type,number\nann,home," + first + "\nann,Cell," + second:                     second + " " + first,
		"account,number,SMS enabled\nann," + first + ",no\nann," + second + ",yes":            second,
		"account,phone1,type1,phone2,type2\nann," + first + ",Landline," + second + ",Mobile": second,
		"account,number,department\nann," + first + ",Office":                                 first,
		"account,type,number\nann,lost," + first + "\nann,new," + second:                      second,
		"account,label,number\nann,old - do not use," + first + "\nann,new," + second:         second,
		"account,surname,number\nann,Lost," + first:                                           first,
		"account,number\nann,+19005550169":                                                    "line 2: the number is a premium-rate or shared-cost number, so it gets no SMS",
		"account,type,number\nann,Landline," + first:                                          "none of its numbers gets an SMS",
	} {
		rows, err := ReadPhones(strings.NewReader(file+"\n"), PhoneOptions{})
		if err != nil || len(rows) != 1 {
			t.Fatalf("%q: %v", file, err)
		}

		got := rows[0].Reason
		for _, p := range rows[0].phones {
			got += " " + p.Phone.Number.Reveal()
		}
		if strings.TrimSpace(got) != want {
			t.Errorf("%q gives %q, want %q", file, got, want)
		}
	}
}
