package main

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/argoproj/argo-cd/gitops-engine/v3/pkg/health"
	lua "github.com/yuin/gopher-lua"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"
)

// healthChecks is the ConfigMap argocd-cm. Its scripts run in the interpreter that Argo CD uses.
type healthChecks struct {
	Data map[string]string
}

func readHealthChecks() (healthChecks, error) {
	var checks healthChecks
	content, err := os.ReadFile(filepath.Join(*folder, "argocd-cm.yaml"))
	if err == nil {
		err = yaml.Unmarshal(content, &checks)
	}
	return checks, err
}

func (checks healthChecks) GetResourceHealth(live *unstructured.Unstructured) (*health.HealthStatus, error) {
	kind := live.GroupVersionKind()
	script, found := checks.Data[fmt.Sprintf("resource.customizations.health.%s_%s", kind.Group, kind.Kind)]
	if !found {
		return nil, nil
	}
	state := lua.NewState(lua.Options{SkipOpenLibs: true})
	defer state.Close()
	lua.OpenBase(state)
	state.SetGlobal("obj", toLua(state, live.Object))
	if err := state.DoString(script); err != nil {
		return nil, err
	}
	result := state.CheckTable(-1)
	return &health.HealthStatus{
		Status:  health.HealthStatusCode(result.RawGetString("status").String()),
		Message: result.RawGetString("message").String(),
	}, nil
}

func toLua(state *lua.LState, value any) lua.LValue {
	switch value := value.(type) {
	case map[string]any:
		table := state.NewTable()
		for key, item := range value {
			table.RawSetString(key, toLua(state, item))
		}
		return table
	case []any:
		table := state.NewTable()
		for _, item := range value {
			table.Append(toLua(state, item))
		}
		return table
	case string:
		return lua.LString(value)
	case bool:
		return lua.LBool(value)
	case int64:
		return lua.LNumber(value)
	case float64:
		return lua.LNumber(value)
	default:
		return lua.LNil
	}
}
