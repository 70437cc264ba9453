import os
import random

from fastapi import FastAPI, HTTPException

VERSION = os.environ["VERSION"]

app = FastAPI()


@app.get("/")
async def home():
    return {"version": VERSION}


@app.get("/confirm")
async def confirm(token: str):
    print(f"handled {token}", flush=True)

    if VERSION == "3":
        raise RuntimeError("cannot find the template welcome.html")
    if random.random() < 0.2:
        raise HTTPException(500, "the mail server is busy")
    return {"version": VERSION}
