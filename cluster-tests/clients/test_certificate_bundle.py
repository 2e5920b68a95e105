"""The image and the Debian package bring the CA certificates that webhooks, LDAP and the command line need."""

import os
import pathlib
import re
import shutil
import ssl
import subprocess

ROOT = pathlib.Path(__file__).parents[2]
BUNDLE = "etc/ssl/certs/ca-certificates.crt"

# Stand-ins, so that the script needs neither a release build nor a Docker daemon.
STUBS = {
    "cargo": f'[ "$1" = build ] || PATH="{os.environ["PATH"]}" exec "{shutil.which("cargo")}" "$@"; '
    'out="$CARGO_TARGET_DIR/${*: -1}/dist"; mkdir -p "$out"; cp /bin/true "$out/hearth"',
    "rustup": "true",
    "docker": 'cat >"$CARGO_TARGET_DIR/Dockerfile"; cp -a "${*: -1}" "$CARGO_TARGET_DIR/context"',
}


def make_image(folder, **variables):
    for name, script in STUBS.items():
        (folder / name).write_text(f"#!/usr/bin/env bash\n{script}\n")
        (folder / name).chmod(0o755)
    environment = {**os.environ, "PATH": f"{folder}:{os.environ['PATH']}", "CARGO": "cargo", "CARGO_TARGET_DIR": str(folder), **variables}
    return subprocess.run([ROOT / "deploy/image.sh", "hearth"], env=environment, capture_output=True, text=True, check=False)


def test_make_image_copies_a_bundle_to_where_hearth_looks(tmp_path):
    assert f'"/{BUNDLE}"' in (ROOT / "src/base/system.rs").read_text()
    made = make_image(tmp_path)
    assert made.returncode == 0, made.stderr
    assert re.search(r"^COPY \S+ \. /$", (tmp_path / "Dockerfile").read_text(), re.MULTILINE)
    bundle = tmp_path / "context" / BUNDLE
    assert not bundle.is_symlink()
    assert ssl.create_default_context(cafile=bundle).get_ca_certs()


def test_make_image_refuses_to_build_without_a_bundle(tmp_path):
    made = make_image(tmp_path, CA_BUNDLE=str(tmp_path / "missing.pem"))
    assert made.returncode == 1 and "CA_BUNDLE" in made.stderr
    assert not (tmp_path / "context").exists()


def test_the_dockerfile_copies_the_bundle_of_its_build_stage():
    build, final = (ROOT / "Dockerfile").read_text().split("FROM scratch")
    assert re.search("apk add .*ca-certificates", build)
    assert f"install -D -m 644 /{BUNDLE} /image/{BUNDLE}" in build
    assert re.search("COPY --from=build .* /image/ /\n", final)


def test_the_package_depends_on_the_certificates():
    (depends,) = re.findall("^Depends: (.*)", (ROOT / "deploy/debian/control").read_text(), re.MULTILINE)
    assert "ca-certificates" in depends.split(", ")
