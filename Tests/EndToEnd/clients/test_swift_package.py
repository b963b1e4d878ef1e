"""Separate packages use both client libraries: by git URL with and without TLS, and the example service with its traits."""

import shutil
import subprocess

import pytest

from support import settings
from support.cluster import eventually
from support.ports import free_port
from support.swift_checks import ask

pytestmark = pytest.mark.long

MANIFEST = """// swift-tools-version: 6.2
import PackageDescription

let package = Package(
    name: "application",
    dependencies: [.package(url: "file://%s", from: "1.0.0"%s)],
    targets: [
        .executableTarget(
            name: "application",
            dependencies: [.product(name: "CoronetClient", package: "coronet"), .product(name: "CoronetCache", package: "coronet")])
    ]
)
"""


def run(*command, cwd=None):
    result = subprocess.run(list(map(str, command)), cwd=cwd, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    assert result.returncode == 0, result.stdout[-5000:]
    return result.stdout


@pytest.fixture(scope="module")
def build(tmp_path_factory):
    """Tags a copy of the working tree. Gives a function that builds the application with some traits."""
    top = tmp_path_factory.mktemp("package")
    library, application = top / "coronet", top / "application"
    for name in run("git", "ls-files", "--cached", "--others", "--exclude-standard", cwd=settings.ROOT).splitlines():
        if (settings.ROOT / name).is_file():
            (library / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(settings.ROOT / name, library / name)
    for step in (["init"], ["add", "."], ["commit", "-m", "Release"], ["tag", "1.0.0"]):
        run("git", "-c", "user.name=test", "-c", "user.email=test@localhost", *step, cwd=library)
    shutil.copytree(settings.ROOT / "Tests/Client/ClientPackage", application / "Sources/application")

    def build_with(traits):
        (application / "Package.swift").write_text(MANIFEST % (library, traits))
        run("swift", "build", "--product", "application", "-debug-info-format", "none", cwd=application)
        return application / ".build/debug/application"

    return build_with


@pytest.mark.parametrize("traits", [", traits: []", ""])
def test_it_needs_none_of_the_servers_libraries(build, node1, traits):
    program = build(traits)
    fetched = {path.name for path in (program.parents[1] / "checkouts").iterdir()}
    assert "swift-nio" in fetched
    if traits:
        assert not fetched & {"swift-argument-parser", "hdrhistogram-swift", "swift-numerics"}
    assert not any(program.parent.glob("ArgumentParser.build/*.o")) and not any(program.parent.glob("Wire.build/*.o"))
    assert run(program, node1.port) == "[2,3,5]\n"
    libraries = run("ldd", program)
    assert "libswiftCore" in libraries
    assert [name for name in ("liburing", "liblzf", "libzstd", "libssl") if name in libraries] == []
    assert not any(program.parent.glob("CShims.build/**/*.o")) and not any(program.parent.glob("CNIOBoringSSL.build/**/*.o"))


@pytest.mark.parametrize("binary", [settings.REDIS, settings.CORONET], ids=["redis", "coronet"])
def test_tls_verifies_the_server(build, start, tmp_path, binary):
    program = build(', traits: ["ClientTLS"]')
    ports = {}
    for name, subject in {"address": "IP:127.0.0.1", "name": "DNS:cache.test"}.items():
        key, certificate, ports[name] = tmp_path / f"{name}.key", tmp_path / name, free_port()
        run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", 2, "-subj", f"/CN={name}", "-keyout", key,
            "-out", certificate, "-addext", f"subjectAltName={subject}")
        start({"tls-port": ports[name], "tls-cert-file": certificate, "tls-key-file": key, "tls-auth-clients": "no"}, binary=binary)
    assert run(program, ports["address"], tmp_path / "address") == "[2,3,5]\n"
    assert run(program, ports["name"], tmp_path / "name", "cache.test") == "[2,3,5]\n"
    assert "handshake: TLS" in run(program, ports["name"], tmp_path / "name", "wrong.test")
    assert "handshake: TLS" in run(program, ports["name"], tmp_path / "name")
    assert "handshake: TLS" in run(program, ports["address"], tmp_path / "name")


SPANS_TARGET = """
package.dependencies.append(.package(url: "https://github.com/apple/swift-distributed-tracing", from: "1.7.3"))
package.targets.append(
    .executableTarget(
        name: "spans",
        dependencies: [
            .product(name: "CoronetCache", package: "coronet"), .product(name: "InMemoryTracing", package: "swift-distributed-tracing")],
        path: "Spans"))
"""


@pytest.fixture(scope="module")
def example(tmp_path_factory):
    """Builds Examples/Orders, and Tests/Client/ClientTracing with the same traits. Gives the folder of the programs."""
    top = tmp_path_factory.mktemp("example")
    shutil.copytree(settings.ROOT / "Examples/Orders/Sources", top / "Sources")
    shutil.copytree(settings.ROOT / "Tests/Client/ClientTracing", top / "Spans")
    manifest = (settings.ROOT / "Examples/Orders/Package.swift").read_text()
    (top / "Package.swift").write_text(manifest.replace("../..", str(settings.ROOT)) + SPANS_TARGET)
    run("swift", "build", "-debug-info-format", "none", cwd=top)
    return top / ".build/debug"


def test_the_example_service_works_and_shuts_down_gracefully(example, start):
    server = start()
    for product in ("lamp", "chair", "lamp"):
        ask(server, "XADD", "{shop}orders", "*", "product", product)
    with subprocess.Popen([example / "orders", f"127.0.0.1:{server.port}"]) as service:
        try:
            ranking = [b"chair", b"500", b"lamp", b"800"]
            eventually(lambda: ask(server, "ZRANGE", "{shop}revenue", 0, -1, "WITHSCORES") == ranking, "the orders are not counted")
            service.terminate()
            assert service.wait(60) == 0
        finally:
            service.kill()
    assert ask(server, "XPENDING", "{shop}orders", "ranking")[0] == 0


def test_commands_pipelines_and_loads_are_spans_of_the_callers_trace(example, start):
    assert run(example / "spans", start().port).splitlines() == [
        "SET child ok", "LLEN child failed", "PIPELINE child ok", "LEASE.GET child ok", "load price child ok", "LEASE.SET child ok"]
