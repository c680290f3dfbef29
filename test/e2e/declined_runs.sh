#!/bin/sh
# A run that outdated workers decline wakes a current worker that is waiting behind them.
exec python3 -B "$SOURCE_DIR/test/e2e/declined_runs.py"
