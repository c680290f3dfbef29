"""Lets the staff edit products and see orders."""

from django.contrib import admin

from .models import Order, Product

admin.site.register(Product, list_display=["name", "stock"])
admin.site.register(Order, list_display=["id", "product", "email", "status"])
