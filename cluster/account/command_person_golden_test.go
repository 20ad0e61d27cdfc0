package account

func init() {
	person := &SetPerson{ID: "id-1", Login: "ann.archer", Renamed: true}
	goldenStates["state-person"] = &State{
		Version: 1, Salt: []byte("0123456789abcdef"), Created: start, Time: start, Keys: 0x303132333436, Suspended: start,
		Person: Person{"id-1", "ann.archer", true, DirectorySuspension{start, true, true}, InvitationMails{1, start}},
	}
	goldenCommands["command-create-person"] = goldenCommand(func(c *Command) { c.Create = &Create{Person: person} })
	goldenCommands["command-set-person"] = goldenCommand(func(c *Command) { c.SetPerson = person })
	goldenCommands["command-return-mail"] = goldenCommand(func(c *Command) { c.ReturnMail = &ReturnMail{Mail: 1, Expires: start + 7*day} })
}
