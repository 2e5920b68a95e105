"""The image and the Debian package bring the CA certificates that webhooks, LDAP and the command line need."""

import re
import ssl

import pytest

from deploy.image import make_image
from harness.paths import ROOT

BUNDLE = "etc/ssl/certs/ca-certificates.crt"


@pytest.mark.needs("cargo")
def test_make_image_copies_a_bundle_to_where_hearth_looks(tmp_path):
    assert f'"/{BUNDLE}"' in (ROOT / "src/base/system.rs").read_text()
    made = make_image(tmp_path)
    assert made.returncode == 0, made.stderr
    assert re.search(r"^COPY \S+ \. /$", (tmp_path / "Dockerfile").read_text(), re.MULTILINE)
    bundle = tmp_path / "context" / BUNDLE
    assert not bundle.is_symlink()
    assert ssl.create_default_context(cafile=bundle).get_ca_certs()


@pytest.mark.needs("cargo")
def test_make_image_refuses_to_build_without_a_bundle(tmp_path):
    made = make_image(tmp_path, CA_BUNDLE=str(tmp_path / "missing.pem"))
    assert made.returncode == 1 and "CA_BUNDLE" in made.stderr
    assert not (tmp_path / "context").exists()


@pytest.mark.smoke
def test_the_dockerfile_copies_the_bundle_of_its_build_stage():
    build, final = (ROOT / "Dockerfile").read_text().split("FROM scratch")
    assert re.search("apk add .*ca-certificates", build)
    assert f"install -D -m 644 /{BUNDLE} /image/{BUNDLE}" in build
    assert re.search("COPY --from=build .* /image/ /\n", final)


@pytest.mark.smoke
def test_the_package_depends_on_the_certificates():
    (depends,) = re.findall("^Depends: (.*)", (ROOT / "deploy/debian/control").read_text(), re.MULTILINE)
    assert "ca-certificates" in depends.split(", ")
