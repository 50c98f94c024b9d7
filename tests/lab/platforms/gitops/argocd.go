package main

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/argoproj/argo-cd/gitops-engine/v3/pkg/cache"
	"github.com/argoproj/argo-cd/gitops-engine/v3/pkg/diff"
	"github.com/argoproj/argo-cd/gitops-engine/v3/pkg/health"
	"github.com/argoproj/argo-cd/gitops-engine/v3/pkg/sync"
	"github.com/argoproj/argo-cd/gitops-engine/v3/pkg/sync/common"
	"github.com/argoproj/argo-cd/gitops-engine/v3/pkg/sync/hook"
	"github.com/argoproj/argo-cd/gitops-engine/v3/pkg/utils/kube"
	"github.com/argoproj/argo-cd/gitops-engine/v3/pkg/utils/tracing"
	"github.com/go-logr/logr"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/rest"
)

// Argo CD can know its objects by this label or by an annotation. The label is the harder case, because operators
// set it, too.
const trackingLabel = "app.kubernetes.io/instance"

// argo acts like an Application that prunes.
type argo struct {
	config  *rest.Config
	cluster cache.ClusterCache
	checks  healthChecks
}

func newArgo(config *rest.Config) (engine, error) {
	checks, err := readHealthChecks()
	if err != nil {
		return nil, err
	}
	track := func(live *unstructured.Unstructured, isRoot bool) (any, bool) {
		tracked := isRoot && live.GetLabels()[trackingLabel] == *application
		return tracked, tracked
	}
	cluster := cache.NewClusterCache(config, cache.SetLogr(logr.Discard()), cache.SetPopulateResourceInfoHandler(track))
	return argo{config, cluster, checks}, cluster.EnsureSynced()
}

// compare pairs the wanted objects with those of the cluster.
func (a argo) compare(wanted objects) (sync.ReconciliationResult, error) {
	var targets objects
	for _, one := range wanted {
		target := one.DeepCopy()
		target.SetLabels(labels.Merge(one.GetLabels(), labels.Set{trackingLabel: *application}))
		targets = append(targets, target)
	}
	live, err := a.cluster.GetManagedLiveObjs(targets, func(live *cache.Resource) bool { return live.Info == true })
	return sync.Reconcile(targets, live, "default", a.cluster), err
}

func (a argo) sync(ctx context.Context, wanted objects) error {
	kubectl := &kube.KubectlCmd{Log: logr.Discard(), Tracer: tracing.NopTracer{}}
	began := meta.Now()
	phase := common.OperationRunning
	var message string
	var results []common.ResourceSyncResult
	err := wait.PollUntilContextCancel(ctx, time.Second, false, func(ctx context.Context) (bool, error) {
		pairs, err := a.compare(wanted)
		if err != nil {
			return false, err
		}
		if phase.Successful() {
			// The cache may still have the healthy object from before the sync.
			differences, err := diff.DiffArray(ctx, pairs.Target, pairs.Live)
			if err != nil || !isApplied(pairs, differences) {
				return false, err
			}
			return a.areHealthy(pairs)
		}
		operation, cleanup, err := sync.NewSyncContext("main", pairs, a.config, a.config, kubectl, "default",
			sync.WithInitialState(phase, message, results, began),
			sync.WithHealthOverride(a.checks),
			sync.WithLogr(logr.Discard()),
			sync.WithPrune(true))
		if err != nil {
			return false, err
		}
		defer cleanup()
		operation.Sync(ctx)
		phase, message, results = operation.GetState()
		if phase.Completed() && !phase.Successful() {
			return false, fmt.Errorf("%+v", results)
		}
		return false, nil
	})
	if err != nil {
		return fmt.Errorf("%s, %s: %w", phase, message, err)
	}
	return nil
}

// isApplied leaves out what has no target, because some objects are never pruned.
func isApplied(pairs sync.ReconciliationResult, differences *diff.DiffResultList) bool {
	for index, difference := range differences.Diffs {
		if difference.Modified && pairs.Target[index] != nil {
			return false
		}
	}
	return true
}

func (a argo) areHealthy(pairs sync.ReconciliationResult) (bool, error) {
	for index, live := range pairs.Live {
		if pairs.Target[index] == nil {
			continue
		}
		if live == nil {
			return false, nil
		}
		state, err := health.GetResourceHealth(live, a.checks)
		switch {
		case err != nil:
			return false, err
		case state == nil || state.Status == health.HealthStatusHealthy:
		case state.Status == health.HealthStatusDegraded:
			return false, fmt.Errorf("%s is degraded: %s", live.GetName(), state.Message)
		default:
			return false, nil
		}
	}
	return true, nil
}

func (a argo) diff(ctx context.Context, wanted objects) error {
	pairs, err := a.compare(wanted)
	if err != nil {
		return err
	}
	differences, err := diff.DiffArray(ctx, pairs.Target, pairs.Live)
	if err != nil {
		return err
	}
	for index, difference := range differences.Diffs {
		one := cmp.Or(pairs.Target[index], pairs.Live[index])
		if (difference.Modified || pairs.Target[index] == nil) && !hook.IsHook(one) {
			fmt.Printf("%s/%s\n", one.GetKind(), one.GetName())
		}
	}
	return nil
}
