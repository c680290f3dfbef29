"""Adding `flowfabric.django` to INSTALLED_APPS provides the worker's management command. The app has no models."""

from django.apps import AppConfig


class FlowFabricConfig(AppConfig):
    name = "flowfabric.django"
    label = "flowfabric"
    verbose_name = "FlowFabric"
