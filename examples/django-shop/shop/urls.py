"""The shop's routes."""

from django.contrib import admin
from django.urls import path

from . import views

urlpatterns = [
    path("", views.place_order),
    path("admin/queues/", admin.site.admin_view(views.show_queues)),
    path("admin/", admin.site.urls),
]
