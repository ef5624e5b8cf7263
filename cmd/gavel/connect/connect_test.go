package connect

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"gavel/api"
	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
)

func execute(t *testing.T, c *cobra.Command, line string) error {
	c.SilenceErrors, c.SilenceUsage = true, true
	c.SetArgs(append([]string{}, strings.Fields(line)...))
	return c.ExecuteContext(t.Context())
}

func TestTheCallHasTheFlags(t *testing.T) {
	var got string
	record := func(_ context.Context, call *Call) error {
		got = fmt.Sprintf("%s,%s,%v,%v", call.Farm, call.Key, call.JSON, call.Args)
		return nil
	}
	parent := &cobra.Command{}
	parent.PersistentFlags().String("farm", "", "")
	parent.PersistentFlags().Bool("json", false, "")
	parent.AddCommand(Subcommand(&cobra.Command{Use: "child"}, Admin, record))
	for _, c := range []struct {
		command    *cobra.Command
		line, want string
	}{
		{Command(&cobra.Command{}, Requester, "print JSON", record), "--farm f --key k --json a", "f,k,true,[a]"},
		{Command(&cobra.Command{}, Admin.WithKeyUsage("a key"), NoJSON, record), "--key k", ",k,false,[]"},
		{parent, "--farm f child --json --key k", "f,k,true,[]"},
	} {
		if err := execute(t, c.command, c.line); err != nil || got != c.want {
			t.Errorf("%s: got %q and %v, want %q", c.line, got, err, c.want)
		}
	}
	if execute(t, Command(&cobra.Command{}, Requester, NoJSON, record), "--json") == nil {
		t.Error("a command without --json accepts the flag")
	}
}

func TestACommandRefusesBeforeItConnects(t *testing.T) {
	unreachable := Role{cli.KeyFlag, func(context.Context, string, string) (*client.Farm, error) { return nil, api.ErrNoCluster }}
	refuse := func(context.Context, *Call) error { return cli.Usage("no") }
	for want, run := range map[int]Run{
		client.ExitUsage:  refuse,
		client.ExitNoFarm: First(func(ctx context.Context, _ *client.Farm, call *Call) error { return refuse(ctx, call) }),
	} {
		if err := execute(t, Command(&cobra.Command{}, unreachable, NoJSON, run), ""); cli.StatusOf(err) != want {
			t.Errorf("%v has status %d, want %d", err, cli.StatusOf(err), want)
		}
	}
}

type fakeFarm struct {
	gavelv1.UnimplementedFarmServer
}

func (fakeFarm) Info(context.Context, *gavelv1.InfoRequest) (*gavelv1.InfoResponse, error) {
	return &gavelv1.InfoResponse{Cluster: []byte(strings.Repeat("c", 32))}, nil
}

func TestEveryConnectionIsClosed(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	gavelv1.RegisterFarmServer(server, fakeFarm{})
	go server.Serve(listener)
	defer server.Stop()
	role := Role{cli.KeyFlag, func(ctx context.Context, farm, _ string) (*client.Farm, error) {
		c, err := api.Dial(ctx, api.Options{Endpoints: []string{farm}})
		return &client.Farm{Client: c}, err
	}}
	var opened []*client.Farm
	failed := errors.New("the command failed")
	err = execute(t, Command(&cobra.Command{}, role, NoJSON, First(func(ctx context.Context, first *client.Farm, call *Call) error {
		second, err := call.Connect(ctx)
		if err == nil {
			_, err = first.Info(ctx)
		}
		if err != nil {
			return err
		}
		opened = []*client.Farm{first, second}
		return failed
	})), "--farm "+listener.Addr().String())
	if !errors.Is(err, failed) {
		t.Fatal(err)
	}
	for i, f := range opened {
		if _, err := f.Info(t.Context()); err == nil {
			t.Errorf("connection %d is still open", i)
		}
	}
}
