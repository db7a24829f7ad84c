# Celery for ExamplesIT, which describes the arguments and the output. No key has a hash tag.
import os
import subprocess
import sys
import threading
import time

from celery import Celery, chord

url = "redis://" + (sys.argv[1] if __name__ == "__main__" else os.environ["WORKER_NODE"])
app = Celery("celery_jobs", broker=url, backend=url)
app.conf.update(task_acks_late=True, worker_redirect_stdouts=False)


@app.task(name="mail")
def mail(number):
    os.write(1, f"ran {number}\n".encode())
    return number


def produce():
    stdin = threading.Thread(target=sys.stdin.read, daemon=True)
    stdin.start()
    count = 0
    while stdin.is_alive():
        results = [mail.apply_async((count + i,), priority=3 * i) for i in range(4)]
        last = chord([mail.si(count + 4), mail.si(count + 5)])(mail.si(count + 6))
        assert [result.get(timeout=120) for result in results + [last]] == [count + i for i in (0, 1, 2, 3, 6)]
        count += 7
        time.sleep(0.02)
    return count


def await_idle_worker():
    """Celery loses track of its last job if SIGTERM arrives while it handles that job's result."""
    for _ in range(10):
        active = app.control.inspect(timeout=10, limit=1).active()
        if active and not any(active.values()):
            return
        time.sleep(0.5)
    raise TimeoutError(f"the worker is not idle: {active}")


if __name__ == "__main__":
    worker = subprocess.Popen(
        [sys.executable, "-B", "-m", "celery", "-q", "-A", "celery_jobs", "worker", "-c", "2"],
        cwd=os.path.dirname(os.path.abspath(__file__)),
        env={**os.environ, "WORKER_NODE": sys.argv[2], "C_FORCE_ROOT": "1"},
        stdin=subprocess.DEVNULL,
    )
    try:
        accepted = produce()
        await_idle_worker()
    finally:
        worker.terminate()
        worker.wait()
    print(f"accepted {accepted}")
