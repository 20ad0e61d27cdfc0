package bulk

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"strongroom.internal/appliance/internal/admin/tabular"
)

// readForInvitation is describeInvited for a file, in a tenant whose only account is "Old Timer".
func readForInvitation(t *testing.T, file string, state tabular.StateChoice) (invited, said string) {
	list, err := parseList([]byte(file), &tabular.AccountChoice{}, &state)
	if err == nil {
		isKnown := func(_ context.Context, name string) (bool, error) { return name == "Old Timer", nil }
		err = (&Batch{Rows: list.Names, LacksHeader: list.LacksHeader}).CheckLines(t.Context(), isKnown)
	}
	return describeInvited(list, err)
}

func TestOutputOfAProgramStopsTheWholeList(t *testing.T) {
	for _, c := range []struct {
		program string
		line    int
		file    string
	}{
		{"dsget", 1, "  samid  disabled\n  ann    no\ndsget succeeded\n"},
		{"dsget, one column", 1, "  samid\n  ann\n"},
		{"dsquery", 1, "\"CN=Ann,OU=Staff,DC=acme\"\n"},
		{"net group", 1, "Gruppenname     VPN\n\nMitglieder\n-----\nann\nDer Befehl wurde erfolgreich ausgeführt.\n"},
		{"getent passwd", 1, "ann:x:1000:1000::/home/ann:/bin/sh\n"},
		{"getent shadow", 1, "ann:$y$j9T$hush:20000:0:99999:7:::\n"},
		{"pdbedit", 1, "ann:1000:\n"},
		{"rpcclient", 1, "user:[ann] rid:[0x44f]\n"},
		{"samba-tool", 2, "ann\nkrbtgt\nben\n"},
		{"samba-tool, a computer", 2, "ann\nPC1$\nben\n"},
		{"wbinfo", 1, "ACME\\ann\nACME\\ben\n"},
		{"ldapsearch and grep", 1, "uid: ann\nuid: ben\n"},
		{"PowerShell", 2, "\nmailnickname\n------------\nann\n"},
		{"psql -A", 3, "ann\nben\n(2 lignes)\n"},
		{"sqlite3 -box", 1, "┌─────┐\n│ ann │\n└─────┘\n"},
		{"mysql, vertical", 1, "*** 1. row ***\nwho: ann\n"},
		{"Markdown", 1, "- ann\n- ben\n"},
		{"Word", 1, "•ann\n•ben\n"},
		{"Python", 1, "['ann']\n"},
		{"ls", 1, "ann/\nben/\n"},
		{"a script", 2, "ann\nconnection lost\nben\n"},
		{"a script's end", 3, "ann\nben\nDone\n"},
		{"a title in Finnish", 1, "Käyttäjät\nann\nben\n"},
		{"a title in Japanese", 1, "社員一覧\nann\nben\n"},
		{"a header above addresses", 1, "ManagerEmail\na@x\nb@x\n"},
		{"a sorted header", 2, "ann\nName\nzoe\n"},
		{"zbarimg", 1, "otpauth://totp/hush?secret=GEZDGNBVGY3TQOJQ\n"},
	} {
		invited, said := readForInvitation(t, c.file, tabular.StateChoice{})
		namesLine := strings.HasPrefix(said, fmt.Sprintf("line %d, ", c.line))
		if invited != "" || !namesLine || !strings.Contains(said, "--names-as-written") || strings.Contains(said, "hush") {
			t.Errorf("%s invites %q, and says %q", c.program, invited, said)
		}
	}
}

func TestHonestListsAndTablesOfProgramsGiveTheirPeople(t *testing.T) {
	for _, c := range [][2]string{
		{"ann\nm.o'hara\njürgen-b\n0815\nb+x@acme.example\n", "ann m.o'hara jürgen-b 0815 b+x@acme.example"},
		{"ABerg\nben\ncy\n", "ABerg ben cy"},
		{"ann\nben\nMcKay\n", "ann ben McKay"},
		{"ABERG\nBROTH2\n", "ABERG BROTH2"},
		{"Ann\nBRoth\n", "Ann BRoth"},
		{"bk\ndn\nid\nsamid\nworkmail\nzw\n", "bk dn id samid workmail zw"},
		{"Ann\nBen\n", "Ann Ben"},
		{"田中\n佐藤\n", "田中 佐藤"},
		{"ann\nOld Timer\nben\n", "ann ben"},
		{"account\nAnn van Berg\nACME\\ben\nurn:cy\n", `Ann van Berg ACME\ben urn:cy`},
		{"  upn\n  a@x\ndsget succeeded\n", "a@x"},
		{"Username\nann\nno such object\n- ben\ncy\n", "ann cy"},
		{"+------+\n| user |\n+------+\n| ann  |\n+------+\n1 row in set\n", "ann"},
		{" login | active\n---+---\n ann | t\n ben | f\n(2 filas)\n", "ann"},
		{"| login | active |\n|:--|--|\n| ann | ✅ |\n| ben | ❌ |\n| `cy` | ✅ |\n", "ann"},
		{"login,team\nann,Sales\nben,IT\nConfidential\n", "ann ben"},
	} {
		if invited, said := readForInvitation(t, c[0], tabular.StateChoice{}); invited != c[1] {
			t.Errorf("%q invites %q, and says %q; want %q", c[0], invited, said, c[1])
		}
	}
}
