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
	"sigs.k8s.io/kube-network-policies/pkg/networkpolicy"
)

func main() {
	flag.Parse()
	ctx := context.Background()
	cluster := kubernetes.NewForConfigOrDie(config.GetConfigOrDie())
	watches := informers.NewSharedInformerFactory(cluster, 0)
	core := watches.Core().V1()
	policies := watches.Networking().V1().NetworkPolicies()
	// The nodes have no NRI. But with NRIdisabled, v0.8.0 panics at the first address that is not a pod's.
	settings := networkpolicy.Config{QueueID: 100, NodeName: flag.Arg(0)}
	controller, err := networkpolicy.NewController(cluster, policies, core.Namespaces(), core.Pods(), nil, nil, nil, nil, settings)
	if err != nil {
		log.Fatal(err)
	}
	watches.Start(ctx.Done())
	log.Fatal(controller.Run(ctx))
}
