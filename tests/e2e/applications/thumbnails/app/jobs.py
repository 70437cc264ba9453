import os
import time


def resize(attempt):
    print(f"handled {attempt}", flush=True)
    time.sleep(1)
    return os.environ["VERSION"]
