"""The shop's tables."""

from __future__ import annotations

from django.db import models


class Product(models.Model):
    name: models.CharField[str, str] = models.CharField(primary_key=True, max_length=100)
    stock: models.IntegerField[int, int] = models.PositiveIntegerField()

    def __str__(self) -> str:
        return self.name


class Order(models.Model):
    product: models.ForeignKey[Product, Product] = models.ForeignKey(Product, models.PROTECT)
    email: models.EmailField[str, str] = models.EmailField()
    status: models.CharField[str, str] = models.CharField(max_length=20, default="placed")
