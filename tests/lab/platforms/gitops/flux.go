package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/fluxcd/cli-utils/pkg/kstatus/polling"
	"github.com/fluxcd/cli-utils/pkg/object"
	"github.com/fluxcd/pkg/ssa"
	"github.com/fluxcd/pkg/ssa/utils"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

const fluxGroup = "kustomize.toolkit.fluxcd.io"

// flux acts like a Kustomization with "prune: true" and "wait: true".
type flux struct {
	manager *ssa.ResourceManager
}

func newFlux(config *rest.Config) (engine, error) {
	cluster, err := client.New(config, client.Options{})
	if err != nil {
		return nil, err
	}
	poller := polling.NewStatusPoller(cluster, cluster.RESTMapper(), polling.Options{})
	owner := ssa.Owner{Field: "kustomize-controller", Group: fluxGroup}
	return flux{ssa.NewResourceManager(cluster, poller, owner)}, nil
}

func (f flux) sync(ctx context.Context, wanted objects) error {
	f.manager.SetOwnerLabels(wanted, *application, "flux-system")
	if _, err := f.manager.ApplyAllStaged(ctx, wanted, ssa.DefaultApplyOptions()); err != nil {
		return err
	}
	if err := f.prune(ctx, wanted); err != nil {
		return err
	}
	return f.manager.Wait(wanted, ssa.WaitOptions{Interval: time.Second, Timeout: *timeout, FailFast: true})
}

func (f flux) prune(ctx context.Context, wanted objects) error {
	inventory := filepath.Join(*folder, *application+".inventory")
	content, err := os.ReadFile(inventory)
	if err != nil && !os.IsNotExist(err) {
		return err
	}
	before, err := utils.ReadObjects(bytes.NewReader(content))
	if err != nil {
		return err
	}
	kept := object.UnstructuredSetToObjMetadataSet(wanted)
	stale := slices.DeleteFunc(before, func(old *unstructured.Unstructured) bool {
		return kept.Contains(object.UnstructuredToObjMetadata(old))
	})
	options := ssa.DefaultDeleteOptions()
	options.Exclusions = map[string]string{fluxGroup + "/prune": "disabled"}
	if _, err := f.manager.DeleteAll(ctx, stale, options); err != nil {
		return err
	}
	text, err := utils.ObjectsToYAML(wanted)
	if err != nil {
		return err
	}
	return os.WriteFile(inventory, []byte(text), 0o600)
}

func (f flux) diff(ctx context.Context, wanted objects) error {
	f.manager.SetOwnerLabels(wanted, *application, "flux-system")
	for _, one := range wanted {
		change, _, _, err := f.manager.Diff(ctx, one, ssa.DefaultDiffOptions())
		if err != nil {
			return err
		}
		if change.Action != ssa.UnchangedAction {
			fmt.Printf("%s/%s\n", one.GetKind(), one.GetName())
		}
	}
	return nil
}
