import sys

import ftqueue

app = ftqueue.App()


@app.task
async def empty(job: ftqueue.Job) -> None:
    pass


if __name__ == "__main__":
    app.run(concurrency=int(sys.argv[1]))
