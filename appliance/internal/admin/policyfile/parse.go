package policyfile

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/cluster/text"
)

// Parse returns a policy with the settings that a text names replaced. The text is TOML or JSON.
func Parse(content []byte, policy wire.Policy) (wire.Policy, error) {
	document, err := ParseDocument(content)
	if err != nil {
		return policy, err
	}
	return Apply(document, policy)
}

// Apply returns a policy with the settings that a document names replaced.
func Apply(document *config.Document, policy wire.Policy) (_ wire.Policy, err error) {
	if secret := textfile.SecretInValue(fmt.Sprint(document.Values)); secret != "" {
		return policy, fmt.Errorf("it has %s; give the public key, whose file usually ends in .pub", secret)
	}

	report := document.NewReport()
	Decode(report, document.Values, &policy)
	if all, hasProblems := errors.AsType[*config.Error](document.ErrWithLines(report)); hasProblems {
		return policy, errors.Join(all.Problems...)
	}

	for i := 0; i < len(policy.Officers) && err == nil; i++ {
		policy.Officers[i], err = textfile.ConvertSSHKeys(policy.Officers[i])
	}
	return policy, err
}

// ParseDocument reads TOML or JSON with any keys.
func ParseDocument(content []byte) (*config.Document, error) {
	if !bytes.HasPrefix(bytes.TrimSpace(content), []byte("{")) {
		return config.ParseWithLines(content)
	}

	if err := text.CheckUTF8(content); err != nil { // JSON has no comments
		return nil, err
	}

	document := &config.Document{}
	if err := wire.Unmarshal(content, &document.Values); err != nil {
		return nil, explainJSON(err, content)
	}
	return document, nil
}

func explainJSON(err error, content []byte) error {
	syntax, isSyntax := errors.AsType[*jsontext.SyntacticError](err)
	if !isSyntax { // any other value fits a table
		return errors.New("it has a number that is too large")
	}

	line := 1 + bytes.Count(content[:min(int(syntax.ByteOffset), len(content))], []byte("\n"))
	if errors.Is(err, jsontext.ErrDuplicateName) {
		return fmt.Errorf("line %d: a key is there twice; remove one", line)
	}
	return fmt.Errorf("line %d: this is not valid JSON; check the quotes, commas and brackets, and remove comments", line)
}
