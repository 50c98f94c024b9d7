// Command network-policies judges the packets of netfilter queue 100 by the NetworkPolicies of the cluster. It is the
// controller that kind uses. Its argument is the name of the node.
package main

import (
	"context"
	"flag"
	"log"

	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/controller-runtime/pkg/client/config"
	"sigs.k8s.io/kube-network-policies/pkg/api"
	"sigs.k8s.io/kube-network-policies/pkg/dataplane"
	"sigs.k8s.io/kube-network-policies/pkg/networkpolicy"
	"sigs.k8s.io/kube-network-policies/pkg/podinfo"
)

func main() {
	flag.Parse()
	node := flag.Arg(0)
	ctx := context.Background()
	cluster := kubernetes.NewForConfigOrDie(config.GetConfigOrDie())
	watches := informers.NewSharedInformerFactory(cluster, 0)
	namespaces := watches.Core().V1().Namespaces()
	pods := watches.Core().V1().Pods()
	policies := watches.Networking().V1().NetworkPolicies()

	// The nodes have no NRI, so only the API server knows the address of a pod.
	addresses := must(podinfo.NewInformerResolver(pods.Informer()))
	labels := must(podinfo.NewInformerProvider(pods, namespaces, nil, nil, []podinfo.IPResolver{addresses}))
	rules := networkpolicy.NewStandardNetworkPolicy(node, namespaces, pods, policies)
	engine := networkpolicy.NewPolicyEngine(labels, []api.PolicyEvaluator{rules})
	engine.SetNodeName(node)
	controller := must(dataplane.NewController(engine, dataplane.Config{QueueID: 100}))
	watches.Start(ctx.Done())
	log.Fatal(controller.Run(ctx))
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
