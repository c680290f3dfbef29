# shellcheck shell=bash disable=SC2034
FLOW=$(ff flow create)
RUN=$(ff submit report)
