# shellcheck shell=bash disable=SC2034
FLOW=$(ff flow create)
EID=$(ff submit report)
