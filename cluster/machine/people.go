package machine

import "strongroom.internal/cluster/account"

func personKey(tenant, id string) string { return personPrefix + tenant + "\x00" + id }

// AccountOfPerson reads the name of the account that has a person's id; empty if there is none.
func (s State) AccountOfPerson(tenant, id string) (string, error) {
	return readOrZero[string](s, personKey(tenant, id))
}

// isPersonTaken reports whether a command claims an id that another account has.
func (s State) isPersonTaken(cmd *account.Command) (bool, error) {
	id := cmd.ClaimedPerson()
	if id == "" {
		return false, nil
	}
	holder, err := s.AccountOfPerson(cmd.Tenant, id)
	return holder != "" && holder != cmd.Account, err
}

// indexPerson updates the index from people's ids to accounts, if the command has linked its account to a person.
func indexPerson(tx Tx, cmd *account.Command, decision *account.Decision) {
	if id := cmd.ClaimedPerson(); id != "" && decision.Next != nil && decision.Next.Person.ID == id {
		tx.Set([]byte(personKey(cmd.Tenant, id)), Encode(cmd.Account))
	}
}
