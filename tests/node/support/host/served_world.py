"""Brokers in virtual time, of which host 1 serves a real control socket from another thread."""

import contextlib
import threading
from functools import partial

import trio

from roamcast.node.host.control.server import ControlServer
from tests.node.support.client_world import ClientWorld

STEP = 0.05  # s that pass after each request, enough for a commit


class ServedWorld(ClientWorld):
    """A chain. Use the world only through `call`, which runs in its thread."""

    def __init__(self, path, hosts, **config):
        super().__init__(hosts, range(hosts), **config)
        self.path = path
        self.run(4 * self.config.time_scale)

    def call(self, action, *arguments, **options):
        return trio.from_thread.run_sync(partial(action, *arguments, **options), trio_token=self._token)

    async def serve(self, started):
        self._token = trio.lowlevel.current_trio_token()
        tick = partial(self._token.run_sync_soon, self.run, STEP)
        with contextlib.closing(ControlServer(self.path, self.brokers[1], tick)) as server:
            with trio.CancelScope() as self.scope:
                started.set()
                await server.serve()


@contextlib.contextmanager
def served_world(folder, hosts=2, **config):
    world = ServedWorld(folder / "node.sock", hosts, **config)
    started = threading.Event()
    thread = threading.Thread(target=trio.run, args=(world.serve, started))
    thread.start()
    assert started.wait(30)
    try:
        yield world
    finally:
        world.call(world.scope.cancel)
        thread.join()
