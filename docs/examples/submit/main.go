// Submit has src built by make on the farm in ./farm, fetches the result and verifies it.
package main

import (
	"context"
	"log"

	"gavel/api/client"
)

func main() {
	ctx := context.Background()
	farm := must(client.Connect(ctx, "farm"))
	defer farm.Close()
	request := must(client.NewOrder("src", []string{"make"}, "app"))
	id := must(farm.Submit(ctx, request))
	report := must(farm.Wait(ctx, id, nil))
	if err := farm.Download(ctx, id, "out"); err != nil {
		log.Fatal(err)
	}
	proof := must(farm.Verify(ctx, report, "out/app"))
	if !proof.Verified() {
		log.Fatal("out/app is not confirmed: ", proof.Failures)
	}
	log.Println("out/app is confirmed")
}

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}
