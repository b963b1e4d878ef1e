"""An RQ worker for programs that end with it."""

import rq


class Worker(rq.Worker):
    def unsubscribe(self) -> None:
        """RQ 3.1 waits 60 s for its subscriber thread if the server answers UNSUBSCRIBE quickly, with Redis too."""
