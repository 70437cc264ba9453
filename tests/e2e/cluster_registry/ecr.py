"""ECR's API by AWS's SDK, over the images that the distribution API serves. Every answer must fit AWS's own model."""
import base64
import json
import os
import urllib.parse

import boto3
import oci
from answers import watch
from botocore.exceptions import ClientError
from oci import CONFIG, INDEX, LAYER, MANIFEST, Registry, ctl, descriptor, digest, document, eventually

registry = Registry()
os.environ.update(oci.told("aws env"))


def client(service, **keys):
    return watch(boto3.client(service, endpoint_url=os.environ["AWS_ENDPOINT_URL"], **keys))


ecr = client("ecr")


def refused(code, operation, **request):
    try:
        operation(**request)
    except ClientError as error:
        assert error.response["Error"]["Code"] == code, error
    else:
        raise AssertionError(f"no {code} for {request}")


def tags(of):
    pages = ecr.get_paginator("list_images").paginate(**of, maxResults=1, filter={"tagStatus": "TAGGED"})
    return sorted(image["imageTag"] for page in pages for image in page["imageIds"])


def layers(name, of):
    content, upload = os.urandom(6 << 20), ecr.initiate_layer_upload(**of)
    size, to = upload["partSize"], {**of, "uploadId": upload["uploadId"]}
    refused("InvalidLayerPartException", ecr.upload_layer_part, **to, partFirstByte=1, partLastByte=1, layerPartBlob=b"x")
    for first in range(0, len(content), size):
        part = content[first:first + size]
        ecr.upload_layer_part(**to, partFirstByte=first, partLastByte=first + len(part) - 1, layerPartBlob=part)
    ecr.complete_layer_upload(**to, layerDigests=[digest(content)])
    checked = ecr.batch_check_layer_availability(**of, layerDigests=[digest(content), digest(b"absent"), "unfit"])
    assert [one["layerAvailability"] for one in checked["layers"]] == ["AVAILABLE", "UNAVAILABLE"] and len(checked["failures"]) == 1

    manifest = document(MANIFEST, config=registry.blob(name, b"{}", CONFIG), layers=[descriptor(LAYER, content)]).decode()
    image = ecr.put_image(**of, imageManifest=manifest, imageTag="one")["image"]
    refused("ImageAlreadyExistsException", ecr.put_image, **of, imageManifest=manifest, imageTag="one")
    assert registry.pull(name, "one") == image["imageId"]["imageDigest"]
    got = ecr.batch_get_image(**of, imageIds=[{"imageTag": "one"}, {"imageTag": "two"}])
    assert got["images"] == [image] and got["failures"][0]["failureCode"] == "ImageNotFound"
    assert ecr.describe_images(**of)["imageDetails"][0]["imageSizeInBytes"] == len(content) + 2

    url, stranger = urllib.parse.urlsplit(ecr.get_download_url_for_layer(**of, layerDigest=digest(content))["downloadUrl"]), Registry(user=None)
    assert oci.run("curl", "-sSf", url.geturl()) == content
    stranger.ask(401, "GET", f"{name}/manifests/one?{url.query}")
    stranger.ask(401, "DELETE", f"{url.path}?{url.query}")


def immutability(name, of):
    def moves(tag):
        registry.push(name, tag, b"first")
        return registry.send("PUT", f"{name}/manifests/{tag}", document(INDEX, manifests=[])).status == 201

    ecr.put_image_tag_mutability(**of, imageTagMutability="IMMUTABLE")
    assert not moves("dev-1")
    ctl(f"repository update {name} --immutable --except dev-*")
    assert moves("dev-1") and not moves("1")
    ctl(f"repository update {name} --immutable=false --except v*")
    assert moves("1") and not moves("v1")


def deletion(name, of):
    def delete(**image):
        return [failure["failureReason"] for failure in ecr.batch_delete_image(**of, imageIds=[image])["failures"]]

    child = registry.push(name, None, b"child")
    for tag in "used", "spare":
        registry.put(name, tag, INDEX, manifests=[child])
    assert "delete that index first" in delete(imageDigest=child["digest"])[0]
    oci.register(name, ecr.describe_repositories(repositoryNames=[name])["repositories"][0]["repositoryUri"] + ":used")
    assert not delete(imageTag="spare") and "in use by task definition deletion:1" in delete(imageTag="used")[0]
    assert b"task definition deletion:1" in registry.ask((403, "DENIED"), "DELETE", f"{name}/manifests/used").body
    refused("RepositoryNotEmptyException", ecr.delete_repository, **of)
    oci.refused(f"repository delete {name} --force", "task definition deletion:1")
    oci.refused("registry update --remove-address 127.0.0.1:7480", "Task definition deletion:1")
    ctl("task-definition deregister deletion:1")
    assert not delete(imageTag="used")
    ctl(f"repository delete-image {name}@{child['digest'][:19]}")
    ecr.delete_repository(**of)


def permissions(name, of):
    def policy(effect, action, **more):
        return json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": effect, "Action": action, **more}]})

    iam, user = client("iam"), {"UserName": "ci"}
    arn = iam.create_user(**user)["User"]["Arn"]
    iam.put_user_policy(**user, PolicyName="login", PolicyDocument=policy("Allow", "ecr:GetAuthorizationToken", Resource="*"))
    key = iam.create_access_key(**user)["AccessKey"]
    token = client("ecr", aws_access_key_id=key["AccessKeyId"], aws_secret_access_key=key["SecretAccessKey"]).get_authorization_token()
    _, password = base64.b64decode(token["authorizationData"][0]["authorizationToken"]).decode().split(":")
    ci, by_key = Registry(password=password), Registry(user=key["AccessKeyId"], password=key["SecretAccessKey"])
    ci.ask((403, "DENIED"), "POST", f"{name}/blobs/uploads/")

    ecr.set_repository_policy(**of, policyText=policy("Allow", "ecr:*", Principal={"AWS": arn}))
    assert ci.push(name, "one", b"own")["digest"] == by_key.pull(name, "one")
    ci.ask((403, "DENIED"), "GET", "layers/manifests/one")
    ci.ask(202, "POST", f"{name}/blobs/uploads/?mount={digest(b'first')}&from=immutability")
    ci.ask(201, "PUT", f"{name}/manifests/two", document(INDEX, manifests=[]), Host="elsewhere.example")
    assert "elsewhere.example" not in ctl("registry describe")

    iam.attach_user_policy(**user, PolicyArn="arn:aws:iam::aws:policy/AmazonEC2ContainerRegistryPowerUser")
    ci.push("layers", "two", b"own")
    ci.ask((403, "DENIED"), "DELETE", "layers/manifests/two")
    ecr.set_repository_policy(**of, policyText=policy("Deny", "ecr:BatchGetImage", Principal="*"))
    ci.ask((403, "DENIED"), "GET", f"{name}/manifests/one")
    iam.delete_access_key(**user, AccessKeyId=key["AccessKeyId"])
    ci.ask(401, "GET", "/v2/")


def lifecycle(name, of):
    for tag in "1234":
        registry.push(name, tag, tag.encode())
    oci.register(name, f"{oci.ADDRESS}/{name}:1")
    rule = {"rulePriority": 1, "selection": {"tagStatus": "any", "countType": "imageCountMoreThan", "countNumber": "1"}, "action": {"type": "expire"}}
    refused("InvalidParameterException", ecr.put_lifecycle_policy, **of, lifecyclePolicyText=json.dumps({"rules": [rule, rule]}))
    ecr.put_lifecycle_policy(**of, lifecyclePolicyText=json.dumps({"rules": [rule]}))
    ctl("registry update --grace-period 1s")
    eventually("the end of old images", lambda: tags(of) == ["1", "4"] and not oci.files(digest(b"3")))
    registry.pull(name, "1")


def run():
    for step in layers, immutability, deletion, permissions, lifecycle:
        ecr.create_repository(repositoryName=step.__name__)
        step(step.__name__, {"repositoryName": step.__name__})
