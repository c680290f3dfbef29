"""Turns encryption on and rotates its key while customers arrive, as doc/guides/customer-data.md describes.

The current release is deployed with FIRST_KEYS, which only decrypt, because the previous release runs without keys.
"""

import base64
import hashlib
import json

from cryptography.hazmat.primitives.ciphers.aead import AESGCM

VARIABLE = "FF_ENCRYPTION_KEYS"
MAX_KEYS = 16


def secret_of(key_id):
    return hashlib.sha256(key_id.encode()).digest()


def list_keys(key_ids):
    return ",".join(f"{key_id}:{secret_of(key_id).hex()}" for key_id in key_ids)


FIRST_KEYS = {VARIABLE: f"none:,{list_keys(['k1'])}"}


def decrypt(response, used_keys):
    """Replaces every envelope in a response with its value, and appends its key's ID to `used_keys`."""
    if isinstance(response, list):
        return [decrypt(item, used_keys) for item in response]
    if not isinstance(response, dict):
        return response
    if "$jwe" not in response:
        return {name: decrypt(value, used_keys) for name, value in response.items()}
    parts = response["$jwe"].split(".")
    header, _, iv, data, tag = (base64.urlsafe_b64decode(part + "==") for part in parts)
    key_id = json.loads(header)["kid"]
    used_keys.append(key_id)
    return json.loads(AESGCM(secret_of(key_id)).decrypt(iv, data + tag, parts[0].encode()))


def deploy_keys(workload, key_ids, restart_pods):
    workload.deployment.release.environment[VARIABLE] = list_keys(key_ids)
    restart_pods(workload)


def start_cart(customer):
    customer.submit("cart", {"items": 2})
    customer.ask("add", 1, key=0)


def finish_cart(customer, old, new):
    customer.ask("add", 2, key=1)
    assert customer.wait_for_result() == 3
    assert customer.used_keys == [old, new, new], f"the replies and the result have the keys {customer.used_keys}"


def rotate_key(workload, restart_pods):
    """Besides the traffic, a run in each language saves steps with the old key and finishes with the new one."""
    listed = workload.deployment.release.environment[VARIABLE].removeprefix("none:,")
    old = [entry.partition(":")[0] for entry in listed.split(",")]
    new = f"k{len(old) + 1}" if len(old) < MAX_KEYS else old.pop()
    deploy_keys(workload, [*old, new], restart_pods)
    customers = [workload.new_customer("rekeyed") for _ in range(2)]
    for customer, pod in zip(customers, workload.deployment.pods, strict=False):
        customer.language = pod.language
    workload.play_all(start_cart, customers)
    deploy_keys(workload, [new, *old], restart_pods)
    workload.play_all(finish_cart, customers, old[0], new)
