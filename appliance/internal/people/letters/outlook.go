package letters

import (
	"slices"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/people/texts"
)

// DescribeBeforeEnrolment returns the paragraphs that tell an invited person what will change, and by when.
func DescribeBeforeEnrolment(l texts.Language, o access.Outlook) (paragraphs []string) {
	if o.IsWaived {
		paragraphs = append(paragraphs, l.Text("outlook.deadline", "time", o.Deadline))
	} else if !o.Deadline.IsZero() {
		paragraphs = append(paragraphs, l.Text("outlook.deadline-or-earlier", "time", o.Deadline))
	}
	if len(o.Gateways) > 0 {
		paragraphs = append(paragraphs, l.Text("outlook.before"))
	}
	return slices.Concat(paragraphs, DescribeGateways(l, o), describeRules(l, o))
}

// DescribeAfterEnrolment returns the paragraphs that tell somebody who has just enrolled what has changed.
func DescribeAfterEnrolment(l texts.Language, o access.Outlook) (paragraphs []string) {
	if o.NeedsNewPassword && o.CanChangePassword {
		paragraphs = append(paragraphs, l.Text("outlook.new-password"))
	} else if o.NeedsNewPassword {
		paragraphs = append(paragraphs, l.Text("password.must-change"))
	}
	paragraphs = append(paragraphs, DescribeWaits(l, o.Waits)...)
	if len(o.Gateways) > 0 {
		paragraphs = append(paragraphs, l.Text("outlook.after"))
	}
	return slices.Concat(paragraphs, DescribeGateways(l, o), describeRules(l, o))
}

// DescribeWaits says where and until when a new factor is refused, and how to get one that works at once.
func DescribeWaits(l texts.Language, waits []access.Wait) (paragraphs []string) {
	var kinds []access.Wait
	names := map[access.Wait][]string{}
	for _, wait := range waits {
		kind := access.Wait{Until: wait.Until, IsCertain: wait.IsCertain}
		if names[kind] == nil {
			kinds = append(kinds, kind)
		}

		switch wait.Application {
		case "":
			wait.Application = l.Text("outlook.wait.most-services")
		case wire.MyAccount:
			wait.Application = l.Text("account.title")
		}
		names[kind] = append(names[kind], wait.Application)
	}

	for _, kind := range kinds {
		services := strings.Join(names[kind], ", ")
		if kind.IsCertain {
			paragraphs = append(paragraphs, l.Text("outlook.wait.certain", "time", kind.Until, "services", services))
		} else {
			paragraphs = append(paragraphs, l.Text("outlook.wait.possible", "time", kind.Until, "services", services))
		}
	}
	if len(waits) > 0 {
		paragraphs = append(paragraphs, l.Text("outlook.wait.invitation"))
	}
	return paragraphs
}

// DescribeGateways says what to type. Gateways that take the same input share a paragraph.
func DescribeGateways(l texts.Language, o access.Outlook) (paragraphs []string) {
	var instructions []string
	namesByInstruction := map[string][]string{}
	for _, gateway := range o.Gateways {
		instruction, name := describeInputs(l, gateway), nameGateway(l, gateway, o.Gateways)
		names := namesByInstruction[instruction]
		if names == nil {
			instructions = append(instructions, instruction)
		}
		if !slices.Contains(names, name) {
			namesByInstruction[instruction] = append(names, name)
		}
	}

	for _, instruction := range instructions {
		names := strings.Join(namesByInstruction[instruction], ", ")
		paragraphs = append(paragraphs, l.Text("outlook.gateway", "services", names, "instruction", instruction))
	}
	if o.LacksCodesForGateway() {
		paragraphs = append(paragraphs, l.Text("outlook.no-passkey"))
	}
	return paragraphs
}

// nameGateway returns a gateway's service, with a remark if other gateways of that service take other inputs.
func nameGateway(l texts.Language, gateway access.Gateway, all []access.Gateway) string {
	for _, other := range all {
		if other.Name == gateway.Name && describeInputs(l, other) != describeInputs(l, gateway) {
			return l.Text("outlook.some-servers", "service", gateway.Name)
		}
	}
	return gateway.Name
}

// describeInputs says what to type at one gateway. It takes one input with a code, an app password, or both.
func describeInputs(l texts.Language, gateway access.Gateway) string {
	inputs := gateway.Inputs
	withCode := slices.IndexFunc(inputs, func(input access.Input) bool { return input != access.InputAppPassword })
	if withCode < 0 {
		return l.Text("outlook.input.app-password")
	}

	sentences := []string{l.Text("outlook.input." + string(inputs[withCode]))}
	if inputs[withCode] != access.InputChallenge { // only that one asks trusted devices
		sentences = append(sentences, l.Text("outlook.no-request", "button", l.Text("app.offline-code.title")))
	}
	if inputs[withCode] == access.InputPasswordAndCode && slices.Contains(gateway.Methods, wire.MethodBackupCode) {
		sentences = append(sentences, l.Text("outlook.backup-comma"))
	}
	if slices.Contains(inputs, access.InputAppPassword) {
		sentences = append(sentences, l.Text("outlook.or-app-password"))
	}
	return strings.Join(sentences, " ")
}

func describeRules(l texts.Language, o access.Outlook) (paragraphs []string) {
	if o.DenyingRule != "" {
		paragraphs = append(paragraphs, l.Text("outlook.rule.denies", "rule", o.DenyingRule))
	}
	if o.PasskeyRule != "" {
		paragraphs = append(paragraphs, l.Text("outlook.rule.passkey", "rule", o.PasskeyRule))
	}
	for _, closed := range o.ClosedGateways {
		paragraphs = append(paragraphs, l.Text("outlook.rule.closes", "rule", closed.Rule, "service", closed.Service))
	}
	return paragraphs
}
