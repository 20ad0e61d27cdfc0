package bulk

import (
	"encoding/base32"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/tokenfile"
	"strongroom.internal/appliance/internal/admin/tokenfile/tokenrecord"
	"strongroom.internal/hsm/otp"
)

// plan reads a file as the command does.
func plan(format tokenfile.Format, file string, m *Mapping) ([]*Row, error) {
	var all []tokenrecord.Record
	for r, err := range tokenfile.Read(format, strings.NewReader(file), tokenfile.Options{}) {
		if err != nil {
			return nil, err
		}
		all = append(all, r)
	}
	return Plan(all, m, nil, noon)
}

// Each file is damaged as people damage files, and is read as every format.
func TestReportHasNoSecretWhateverIsWrongWithTheFile(t *testing.T) {
	random := rand.New(rand.NewPCG(24, 2))
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	for range 300 {
		seed := make([]byte, 20)
		for i := range seed {
			seed[i] = byte(random.Uint32())
		}
		inHex, inBase32 := hex.EncodeToString(seed), base32.StdEncoding.EncodeToString(seed)
		file := pick(
			"account,serial,secret,label\nalexanderhamilton,S1,"+inBase32+",phone\n", "S1,"+inHex+",totp,6,30\n", "ann@x,S1,"+inHex+",totp,6\n",
			"HOTP/T30 ann - "+inHex+"\n", "otpauth://totp/A:ann?secret="+inBase32+"\n", inBase32+"\n\" TOTP_AUTH\n",
			`{"realm":"x","users":[{"username":"ann","credentials":[{"type":"otp","secretData":"{\"value\":\"`+inBase32+`\"}"}]}]}`,
		)
		for range 1 + random.IntN(2) {
			at := random.IntN(len(file))
			switch random.IntN(5) {
			case 0:
				file = strings.ReplaceAll(file, pick(",", " ", "\n"), pick(";", " ", ",", ":", ""))
			case 1:
				lines := strings.Split(file, "\n")
				i := random.IntN(len(lines))
				cells := strings.Split(lines[i], ",")
				random.Shuffle(len(cells), func(a, b int) { cells[a], cells[b] = cells[b], cells[a] })
				lines[i] = strings.Join(cells, ",")
				file = strings.Join(lines, "\n")
			case 2:
				file = file[:at] + pick(`"`, ",", "\n", "#") + file[at:]
			case 3:
				file = strings.Replace(file, pick("ann", "S1", "phone"), pick(inHex, inBase32), 1)
			case 4:
				file = strings.Replace(file, "\n", pick(",", ""), 1)
			}
		}
		_, err := tokenfile.Detect([]byte(file))
		said := fmt.Sprint(err)
		for _, format := range tokenfile.Formats() {
			rows, err := plan(format, file, &Mapping{By: Field(pick("column", "label", "serial"))})
			report, _ := wire.Marshal(rows)
			said += fmt.Sprint(err) + string(report)
		}
		rows, err := ReadPhones(strings.NewReader(file), PhoneOptions{})
		report, _ := wire.Marshal(rows)
		_, asMapping := ReadMapping(strings.NewReader(file), nil, nil)
		said += fmt.Sprint(err, asMapping) + string(report)
		if strings.Contains(said, inHex[4:36]) || strings.Contains(said, inBase32[4:28]) {
			t.Fatalf("%q gives %s", file, said)
		}
	}
}

func TestPlanNamesWhatIsWrongWithAnAccount(t *testing.T) {
	const a, b = "GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ", "MFRGGZDFMZTWQ2LKMFRGGZDFMZTWQ2LK"
	owners, err := ReadMapping(strings.NewReader("Account;Serial Number\nann;12345\n;7\n"), nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		rows string
		m    *Mapping
		want string
	}{
		{"Ann,1," + a + "\nann,2," + b, &Mapping{}, "only in letter case"},
		{"CN=ann,1," + a, &Mapping{}, `"account":"ann"`},
		{"2.60012E+12,1," + a, &Mapping{}, "exponent"},
		{",0012345," + a, owners, "drops leading zeros"},
		{",7," + a, owners, "in stock"},
		{"ann,1," + a + ",hotp,19000001", &Mapping{}, "the most that a node takes"},
	} {
		rows, err := plan(tokenfile.CSV, "account,serial,secret,mode,counter\n"+c.rows+"\n", c.m)
		if report, _ := wire.Marshal(rows); !strings.Contains(string(report), c.want) {
			t.Errorf("%q gives %s, %v; want %q", c.rows, report, err, c.want)
		}
	}
	for name, doubtful := range map[string]bool{"CN=a,DC=x": true, "1234.0": true, "JÃ¼rgen": true, "NULL": true, "jürgen": false, "0012": false} {
		if why := Doubt(name); (why != "") != doubtful {
			t.Errorf("%q: %q", name, why)
		}
	}
}

func TestCheckAppliesTheRuleOfEnrolment(t *testing.T) {
	token := &wire.Account{Credentials: []wire.Credential{newAuthenticator("c", otp.Params{Mode: otp.HOTP, Digits: 6}, noon)}}
	with := func(c wire.Credential) *wire.Account { return &wire.Account{Credentials: []wire.Credential{c}} }
	phone, open := with(wire.Credential{Kind: wire.KindPhone, State: "active"}), &wire.Policy{OpenEnrolment: true}
	for _, c := range []struct {
		account *wire.Account
		policy  *wire.Policy
		want    Outcome
		notes   int
	}{
		{&wire.Account{}, &wire.Policy{}, "", 0},
		{phone, &wire.Policy{}, Refused, 0},
		{phone, open, "", 0},
		{phone, nil, "", 1},
		{token, open, Refused, 0},
		{token, nil, Refused, 0},
		{with(wire.Credential{Kind: wire.KindPasskey, State: "suspended"}), open, Refused, 0},
		{with(wire.Credential{Kind: wire.KindDevice, State: "active"}), open, Refused, 0},
		{with(wire.Credential{Kind: wire.KindBackupCodes, CodesLeft: new(3)}), open, Refused, 0},
		{with(wire.Credential{Kind: wire.KindDevice, State: "lost"}), open, "", 0},
		{with(wire.Credential{Kind: wire.KindAuthenticator, Unused: true}), open, "", 0},
		{&wire.Account{Protection: wire.Protection{Mode: wire.ProtectionTwoFactor}}, &wire.Policy{OpenEnrolment: true}, Refused, 0},
	} {
		r := &Row{}
		if r.checkStepPhones(c.account, c.policy, false); r.Outcome != c.want || len(r.Notes) != c.notes {
			t.Errorf("%+v: %+v", c, r)
		}
	}
}

// BenchmarkPlan shows that ten times the rows take ten times the time and memory.
func BenchmarkPlan(b *testing.B) {
	for _, n := range []int{10_000, 100_000} {
		file := []byte("account,secret hex\n")
		for i := range n {
			file = fmt.Appendf(file, "user%d,ab%038d\n", i, i)
		}
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if rows, err := plan(tokenfile.CSV, string(file), &Mapping{}); len(rows) != n {
					b.Fatal(err)
				}
			}
		})
	}
}
