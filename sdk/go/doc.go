// Package flowfabric runs background jobs and durable workflows on PostgreSQL, SQLite or Valkey.
//
// Define a task with [NewTask], connect with [Open], execute runs with [Client.StartWorker] and create them with
// [Task.Submit]. Inside a task, [Step] calls a function at least once and saves its result. After a crash, a retry or
// a wait, the task function is called again from the start, and each finished step returns its saved result.
//
// # Suspension
//
// A run that has nothing to do but wait is suspended, and then holds no goroutine. The waiting call doesn't return.
// Its goroutine exits with [runtime.Goexit], so neither an error check nor recover can observe a suspension.
//
// Go has no way to end a goroutine without running its deferred functions, so those do run. However, a deferred
// function stops at its first step, wait, child or emit, without starting it. A compensation that is a step therefore
// never runs because of a suspension. Deferred code outside steps does, unless it checks [Unwinding].
//
// # Concurrency
//
// Use [Parallel], [Race] or [Go] for concurrent branches. Steps also work in goroutines that you start yourself, for
// example with errgroup, but the run is not suspended while such a goroutine is in a step or a wait.
package flowfabric

// Version is the version of this SDK.
const Version = "0.7.0"
