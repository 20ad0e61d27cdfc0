package export

import (
	"fmt"

	"strongroom.internal/cluster/audit"
)

// maxPolicyFiles bounds how often --policy can be given.
const maxPolicyFiles = 16

// PolicyHelp describes a PolicyFlag.
const PolicyHelp = "File with the keys that you trust, and how many of them have to sign (C2SP tlog-policy); " +
	"after a restore, give the old file and then the new one"

// PolicyFlag is the value of --policy, which can be repeated. It implements pflag.Value.
type PolicyFlag struct {
	Last    *string
	Earlier *[]string
}

// Set adds a file.
func (f PolicyFlag) Set(path string) error {
	if len(*f.Earlier)+1 >= maxPolicyFiles {
		return fmt.Errorf("give at most %d files", maxPolicyFiles)
	}
	if *f.Last != "" {
		*f.Earlier = append(*f.Earlier, *f.Last)
	}
	*f.Last = path
	return nil
}

func (f PolicyFlag) String() string { return *f.Last }

// Type names the kind of value in the help.
func (PolicyFlag) Type() string { return "string" }

// addEarlierPolicies returns a policy that also accepts what those in some files accept, and their texts.
func addEarlierPolicies(policy *audit.Policy, paths []string) (_ *audit.Policy, texts string, err error) {
	for _, path := range paths {
		earlier, text, err := ReadPolicyWithText(path)
		if err != nil {
			return nil, "", err
		}
		policy, texts = policy.Or(earlier), texts+text+"\n"
	}
	return policy, texts, nil
}
