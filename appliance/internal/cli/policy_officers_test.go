package cli

import (
	"fmt"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/machine"
)

func TestCommaInTheCommentOfAKeySeparatesNoOfficers(t *testing.T) {
	t.Chdir(t.TempDir())
	runShell(t, `ssh-keygen -q -t ed25519 -N '' -C 'IT, desk 4, spare' -f a; ssh-keygen -q -t ed25519 -N '' -C 'cn=otto,ou=it' -f b`)
	for typed, want := range map[string]string{
		"olga $(cat a.pub)":                           "[olga]",
		"olga $(cat a.pub),otto $(cat b.pub)":         "[olga otto]",
		"otto $(cat b.pub), olga $(cat a.pub)":        "[otto olga]",
		"olga $(cat a.pub),otto $(true)":              "entry 2 has no key",
		"olga $(cat a.pub),otto b.pub":                "entry 2 has no key",
		"olga account=olga $(cat a.pub) $(cat b.pub)": "entry 1 has a comma",
	} {
		var p wire.Policy
		value := strings.Trim(runShell(t, `printf '<%s>' "`+typed+`"`), "<>")
		err := applyPolicySettings(&p, []string{"officers=" + value})
		officers, errEntries := machine.ParseOfficers(p.Officers)
		var names []string
		for _, o := range officers {
			names = append(names, o.Name)
		}
		if got := fmt.Sprint(names, err, errEntries); !strings.Contains(got, want) {
			t.Errorf("%s gives %s, want %s", typed, got, want)
		}
	}
}
