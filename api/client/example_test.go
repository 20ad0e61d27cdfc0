package client_test

import (
	"cmp"
	"context"
	"fmt"
	"log"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

// A front-end connects with the key in its folder, and renews that key every day. Folder.TLS gives each new connection
// the newest key. A key that is loaded only once is refused ten minutes after its renewal.
func ExampleNew() {
	folder := client.Folder("web-1")
	credentials, err := folder.TLS()
	if err != nil {
		log.Fatal(err)
	}
	c, err := client.New(client.Config{
		Nodes: []string{"n1.example:7300", "n2.example:7300", "n3.example:7300"},
		TLS:   credentials,
	})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	go folder.KeepRenewed(ctx, c, func(err error) { log.Print("renewing the key: ", err) })
}

// Two calls sign a user in, and one checks each later request. The front-end has checked the password before.
func Example() {
	c, end := cluster()
	defer end()
	ctx := context.Background()
	const userID = "u-1042" // not the login, which can change
	mark := ""              // stored with the user

	signIn, err := c.BeginSignIn(ctx, userID, wire.NewSignIn{Mark: &mark, Address: "203.0.113.7"})
	if err != nil {
		log.Fatal(err) // such as the problem suspended
	}
	permit, mark := signIn.Permit, cmp.Or(signIn.Mark, mark)

	if permit.IsZero() { // the user types a code
		answer, err := c.Verify(ctx, userID, wire.Verification{SignIn: signIn.ID, Code: wire.NewSecret("392886")})
		if err != nil {
			log.Fatal(err) // never say that the code was wrong
		}
		if answer.Permit.IsZero() {
			fmt.Println("refused:", answer.Outcome)
			return
		}
		permit, mark = answer.Permit, cmp.Or(answer.Mark, mark)
	}
	fmt.Println("store", mark)

	switch err := c.CheckPermit(ctx, userID, wire.PermitCheck{Permit: permit}); {
	case err == nil:
		fmt.Println("welcome")
	case wire.ProblemName(err) == "permit-ended":
		fmt.Println("sign in again")
	default:
		fmt.Println("try again in a moment")
	}
	// Output:
	// store mark.AAAA
	// welcome
}

// cluster is a node that answers a sign-in.
func cluster() (c *client.Client, end func()) {
	n := serve(
		says(201, wire.SignIn{ID: "mfzgk5dfon2gs3th", State: wire.SignInOpen}),
		says(200, map[string]string{"outcome": wire.Accepted, "permit": "permit.AAAA", "mark": "mark.AAAA"}),
		says(204, nil),
	)
	c, err := client.New(client.Config{Nodes: []string{n.addr()}, TLS: n.trust()})
	if err != nil {
		log.Fatal(err)
	}
	return c, func() { c.Close(); n.Close() }
}

// A code doesn't print.
func ExampleSecret() {
	request := wire.Verification{Code: wire.NewSecret("392886")}
	fmt.Printf("%v %+v %#v %s\n", request.Code, request.Code, request.Code, request.Code)
	// Output: (redacted) (redacted) (redacted) (redacted)
}
