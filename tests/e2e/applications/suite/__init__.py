"""Takes real applications through rollouts, and counts failures at their clients and side effects on their servers.

    application   how a script describes an application and its clients
    images        adds an application's files to a runtime image
    ways          deploys with `ctl up`, or with `ctl service`
    tasks         reads and awaits the state of tasks
    traffic       runs the clients, and records each attempt
    effects       counts how often the servers handled each attempt
    scenarios     performs one operation under traffic
    score         decides whether a cell passes
    runner        runs the selected cells

A cell is one application, one way and one scenario. APPLICATIONS, WAYS and SCENARIOS select cells by comma-separated names.
"""
