package flowfabric_test

import (
	"testing"

	ff "flowfabric"
	"flowfabric/flowfabrictest"
)

func TestOnlyAFinishedRunIsErasedAndItsKeyIsFreeAgain(t *testing.T) {
	env, ctx, keyed := flowfabrictest.New(t), t.Context(), &ff.SubmitOptions{Key: "ann"}
	run := must(echo.Submit(ctx, env.Client, 1, keyed))
	equal(t, run.Erase(ctx).(*ff.Error).Code, "execution_not_terminal")
	env.StartWorker(workerFor(echo))
	must(run.Result(ctx))
	check(run.Erase(ctx))
	check(run.Erase(ctx))
	matches(t, errorOf(run.Describe(ctx)), ff.ErrNotFound, "")
	equal(t, must(must(echo.Submit(ctx, env.Client, 2, keyed)).Result(ctx)), 2)
}
