import pytest
from support.ports import free_port
from support.regions import WideArea, directives


@pytest.fixture
def pair(start):
    """Starts the regions east (two cores) and west (one), and returns them with the network between them."""
    ports = [free_port(run=3), free_port(run=3)]
    with WideArea(ports) as network:
        def begin(west_only=None, **common):
            east = start(directives("east", {"west": network.ports[ports[1]]}, **common), port=ports[0], cores=2)
            west = start(directives("west", {"east": network.ports[ports[0]]}, **{**common, **(west_only or {})}), port=ports[1])
            return east, west, network

        yield begin
