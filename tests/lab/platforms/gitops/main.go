// Command gitops carries out the manifests on standard input with the engine of Flux or of Argo CD.
//
// "sync" applies them, prunes what the last sync had beside them, and waits until all are healthy.
// "diff" prints a line for each object that is out of sync.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/fluxcd/pkg/ssa/utils"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client/config"
)

type objects = []*unstructured.Unstructured

type engine interface {
	sync(ctx context.Context, wanted objects) error
	diff(ctx context.Context, wanted objects) error
}

var (
	application = flag.String("name", "", "the name of the Kustomization or Application")
	folder      = flag.String("folder", ".", "the folder with argocd-cm.yaml, and for Flux's inventories")
	timeout     = flag.Duration("timeout", 5*time.Minute, "how long to wait for health")
)

func main() {
	flag.Parse()
	if err := run(flag.Arg(0), flag.Arg(1)); err != nil {
		log.Fatal(err)
	}
}

func run(name string, verb string) error {
	ctx, cancel := context.WithTimeout(context.Background(), *timeout)
	defer cancel()
	wanted, err := utils.ReadObjects(os.Stdin)
	if err != nil {
		return err
	}
	var tool engine
	switch name {
	case "flux":
		tool, err = newFlux(config.GetConfigOrDie())
	case "argocd":
		tool, err = newArgo(config.GetConfigOrDie())
	default:
		err = fmt.Errorf("the engine is flux or argocd, not %q", name)
	}
	if err != nil {
		return err
	}
	switch verb {
	case "sync":
		return tool.sync(ctx, wanted)
	case "diff":
		return tool.diff(ctx, wanted)
	default:
		return fmt.Errorf("the verb is sync or diff, not %q", verb)
	}
}
